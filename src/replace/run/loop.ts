/* Observes, chooses a step and carries it out, until the record ends. */
import type { Lock } from '../../repair/lock.ts';
import { ExpectedError, getErrorMessage } from '../../text/error.ts';
import { toSingleLine } from '../../text/sanitize.ts';
import type { Step } from '../plan/next-step.ts';
import type { Observation } from '../plan/observation.ts';
import type { ReplaceRecord } from '../plan/record.ts';
import { RefusalError } from '../plan/refusals.ts';
import { describeWait } from './messages.ts';
import type { Observer } from './observer.ts';
import type { Ports } from './ports.ts';
import type { Request } from './request.ts';
import { perform } from './steps.ts';
import { listUserSteps } from './volume-messages.ts';

const POLL_MS = 1_000;
/** Shorter waits are normal, and not worth a line. */
const QUIET_MS = 2_500;
/** How long a failed check is retried. It can fail during an election, or while the members apply a new member list. */
const REFUSAL_PATIENCE_MS = 20_000;
/**
 * How long a failed call is retried. etcd rejects a change of members for 5 s after a reconnect, the policy can keep a
 * PVC for 30 s after its member's removal, and webhook calls can fail for 90 s after a node's loss.
 */
const FAILURE_PATIENCE_MS = 100_000;
/** The pause before we repeat an edit that a tool has reverted. A pod from the reverted template can spoil the new volume. */
const REPEAT_EDIT_MS = 20_000;

const REVERTED = 'Something has reverted the StatefulSet. If that is a GitOps tool, pause it';

type Chooser = (record: ReplaceRecord, observation: Observation, failedMemberChanges: number) => Step;

function mayWaitForUser(step: Step): boolean {
  return step.kind === 'wait' && ['node', 'script', 'member'].includes(step.for.kind);
}

export class Loop {
  readonly #request: Request;
  readonly #ports: Ports;
  readonly #observer: Observer;
  readonly #lock: Lock<ReplaceRecord>;
  /** The record as it is known to be stored. A step may rely only on that. */
  #record: ReplaceRecord;
  /** When each kind of step was last carried out. */
  readonly #doneAtMs = new Map<Step['kind'], number>();
  /** Only a step of a new kind moves the deadline, so that a run can't go in circles. */
  #progressAtMs: number;
  #failingSinceMs: number | null = null;
  #failedMemberChanges = 0;
  #waiting = { reason: '', sinceMs: 0, wasSaid: false };
  /** What the user has to do before the run can go on, as of the last step. */
  userSteps: readonly string[] = [];
  readonly #saidUserSteps = new Set<string>();

  constructor(
    parts: { request: Request; ports: Ports; observer: Observer; lock: Lock<ReplaceRecord> },
    record: ReplaceRecord,
  ) {
    this.#request = parts.request;
    this.#ports = parts.ports;
    this.#observer = parts.observer;
    this.#lock = parts.lock;
    this.#record = record;
    this.#progressAtMs = parts.ports.now();
  }

  /** Returns the record as it was when it ended, and the last observation. */
  async run(choose: Chooser): Promise<{ readonly record: ReplaceRecord; readonly observation: Observation }> {
    for (;;) {
      try {
        const observation = await this.#observer.observe();
        const step = choose(this.#record, observation, this.#failedMemberChanges);
        this.userSteps = mayWaitForUser(step) ? listUserSteps(this.#record, observation, this.#request) : [];
        await this.#take(step, observation);
        if (step.kind === 'end') return { record: this.#record, observation };
        this.#failingSinceMs = null;
      } catch (error) {
        await this.#retryOrThrow(error);
      }
      if (this.#ports.now() - this.#progressAtMs > this.#request.timeoutMs)
        throw new ExpectedError(`timed out while waiting ${this.#waiting.reason || 'for the replacement to advance'}`);
    }
  }

  async #take(step: Step, observation: Observation): Promise<void> {
    const ports = this.#ports;
    if (step.kind === 'wait') return this.#wait(describeWait(step.for, this.#request));
    if (step.kind === 'end') return this.#lock.save(null);
    if (step.kind === 'save') {
      await this.#lock.save(step.record);
      this.#record = step.record;
      return;
    }
    const doneAtMs = this.#doneAtMs.get(step.kind);
    if (doneAtMs !== undefined && step.kind === 'set-state' && ports.now() - doneAtMs < REPEAT_EDIT_MS)
      return this.#wait(`to repeat the edit of the template. ${REVERTED}`);
    if (doneAtMs !== undefined && step.kind === 'turn-rolling-updates-off') ports.say(`${REVERTED}.`);
    await this.#lock.check();
    await perform(step, this.#record, observation, ports).catch((error: unknown) => {
      if ('via' in step) this.#failedMemberChanges += 1;
      throw error;
    });
    if (doneAtMs === undefined) this.#progressAtMs = ports.now();
    this.#doneAtMs.set(step.kind, ports.now());
    this.#waiting.reason = '';
  }

  /**
   * Waits for the next attempt after an expected error, and throws once the errors have lasted too long. The next
   * observation shows whether a failed call took effect.
   */
  async #retryOrThrow(error: unknown): Promise<void> {
    this.#ports.throwIfInterrupted();
    const isRefusal = error instanceof RefusalError;
    // Withdraw the steps for the user while a check fails, because the old data may be needed again.
    if (isRefusal) this.userSteps = [];
    const patienceMs = Math.min(isRefusal ? REFUSAL_PATIENCE_MS : FAILURE_PATIENCE_MS, this.#request.timeoutMs / 2);
    this.#failingSinceMs ??= this.#ports.now();
    if (!(error instanceof ExpectedError) || this.#ports.now() - this.#failingSinceMs >= patienceMs) throw error;
    await this.#wait(isRefusal ? 'for the checks to pass again' : this.#describeRetry(error));
  }

  /** The policy's own message offers overrides, which a wait makes unnecessary. */
  #describeRetry(error: ExpectedError): string {
    return this.#ports.kubernetes.isPolicyDenial(error)
      ? "for the EtcdGuard's status to show that etcd can spare the PVC, which can take half a minute"
      : `to repeat a call that failed: ${getErrorMessage(error)}`;
  }

  #wait(text: string): Promise<void> {
    const ports = this.#ports;
    const reason = toSingleLine(text);
    if (reason !== this.#waiting.reason) this.#waiting = { reason, sinceMs: ports.now(), wasSaid: false };
    if (!this.#waiting.wasSaid && ports.now() - this.#waiting.sinceMs >= QUIET_MS) {
      ports.say(`  waiting ${reason}`);
      this.#waiting.wasSaid = true;
    }
    if (this.#waiting.wasSaid) this.#sayUserSteps();
    return ports.sleep(POLL_MS);
  }

  #sayUserSteps(): void {
    for (const text of this.userSteps) {
      if (!this.#saidUserSteps.has(text)) this.#ports.say(text);
      this.#saidUserSteps.add(text);
    }
  }
}
