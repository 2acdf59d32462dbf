import type { KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import type { Actor } from './actor.ts';
import { etcdctl } from './clients.ts';
import type { History } from './history.ts';
import type { Member } from './member.ts';
import { describeError, type Membership } from './membership.ts';
import type { Pods } from './pods.ts';
import type { Replicas } from './replicas.ts';
import { isDoneToMember, type Fault } from './schedule.ts';

/** What faults can be injected into. */
export interface Targets {
  readonly members: readonly Member[];
  readonly replicas: Replicas;
  readonly api: KubeApiserver;
  readonly pods: Pods;
  readonly membership: Membership;
  readonly history: History;
  /** The actor that deletes PVCs. */
  readonly careless: Actor;
}

type MemberFault = Exclude<Fault, { replica: number } | { kind: 'pauseApi' | 'grow' | 'claims' }>;
type ProcessFault = 'kill' | 'crash' | 'restart' | 'reboot' | 'pause' | 'stutter';
type Undo = () => Promise<void> | void;

const STUTTER_MS = [250, 150] as const;

/** Injects each fault of a round at its start time, and undoes it at its end. */
export class Faults {
  readonly #victims: Targets;
  readonly #timers = new Set<NodeJS.Timeout>();
  readonly #running = new Set<Promise<void>>();
  /** The faults that are still active. */
  readonly #undone = new Set<() => void>();
  #alarmed = false;

  constructor(victims: Targets) {
    this.#victims = victims;
  }

  begin(schedule: readonly Fault[]): void {
    for (const fault of schedule) {
      const timer = setTimeout(() => {
        this.#timers.delete(timer);
        const doing = this.#execute(fault).finally(() => this.#running.delete(doing));
        this.#running.add(doing);
      }, fault.atMs);
      this.#timers.add(timer);
    }
  }

  /** Stops injecting faults, and undoes the active ones. */
  async heal(): Promise<void> {
    for (const timer of this.#timers) clearTimeout(timer);
    this.#timers.clear();
    for (const undo of this.#undone) undo();
    await Promise.all(this.#running);
    if (this.#alarmed) await this.#disarmAlarms().catch((error: unknown) => this.#recordError('alarm', error));
  }

  async #execute(fault: Fault): Promise<void> {
    const { history, membership } = this.#victims;
    if (membership.adding && isDoneToMember(fault)) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = setTimeout(resolve, fault.forMs);
    this.#undone.add(resolve);
    try {
      const undo = await this.#inject(fault, promise);
      history.add({ kind: 'fault', what: fault });
      await promise;
      await undo();
      history.add({ kind: 'healed', what: fault });
    } catch (error) {
      this.#recordError(fault.kind, error);
    } finally {
      clearTimeout(timer);
      this.#undone.delete(resolve);
    }
  }

  #recordError(what: string, error: unknown): void {
    this.#victims.history.add({ kind: 'trouble', message: `${what}: ${describeError(error)}` });
  }

  async #inject(fault: Fault, over: Promise<void>): Promise<Undo> {
    const { replicas, membership } = this.#victims;
    switch (fault.kind) {
      case 'killGuard':
        await replicas.kill(fault.replica);
        return () => replicas.start(fault.replica);
      case 'skewGuard':
        await replicas.kill(fault.replica);
        return () => replicas.start(fault.replica, fault.skewMs);
      case 'pauseGuard':
        replicas.pause(fault.replica);
        return () => replicas.resume(fault.replica);
      case 'pauseApi':
        return this.#pauseApi();
      case 'grow':
        return membership.grow(fault.forMs / 3);
      case 'claims':
        return this.#deleteClaims(fault);
      default: {
        const member = this.#victims.members[fault.member];
        if (member === undefined) throw new Error(`no member ${fault.member}`);
        return this.#injectInto(member, fault, over);
      }
    }
  }

  /** Deletes one PVC or all of them, like `kubectl delete pvc`. */
  async #deleteClaims({ first, count }: Extract<Fault, { kind: 'claims' }>): Promise<Undo> {
    const { members, careless } = this.#victims;
    const inTurn = [...members.slice(first), ...members.slice(0, first)];
    for (const { name } of inTurn.slice(0, count)) await careless.do('claim', name);
    return () => undefined;
  }

  #pauseApi(): Undo {
    const { api, history } = this.#victims;
    api.process.pause();
    history.add({ kind: 'apiserver', state: 'paused' });
    return () => {
      api.process.resume();
      history.add({ kind: 'apiserver', state: 'resumed' });
    };
  }

  async #move(to: Member): Promise<Undo> {
    const { members } = this.#victims;
    const leader = members.find(({ name }) => members.some((one) => one.leader === name));
    if (leader !== undefined && to.id !== undefined && leader !== to) {
      await etcdctl([leader], 'move-leader', to.id);
    }
    return () => undefined;
  }

  async #injectInto(member: Member, fault: MemberFault, over: Promise<void>): Promise<Undo> {
    switch (fault.kind) {
      case 'kill':
      case 'crash':
        return this.#kill(member, fault.kind === 'crash');
      case 'restart':
        await member.restart();
        return () => undefined;
      case 'reboot':
        return this.#reboot(member);
      case 'pause':
        member.pause();
        return () => member.resume();
      case 'stutter':
        return this.#stutter(member, over);
      default:
        return this.#disturb(member, fault);
    }
  }

  async #disturb(member: Member, fault: Exclude<MemberFault, { kind: ProcessFault }>): Promise<Undo> {
    switch (fault.kind) {
      case 'disk':
        await member.place.fillDisk();
        return () => member.place.freeDisk();
      case 'alarm':
        return this.#raiseAlarm(member);
      case 'move':
        return this.#move(member);
      case 'cut':
        return this.#cut(member, fault);
      case 'slow':
      case 'loss':
        return this.#hamper(member, fault.kind);
    }
  }

  async #kill(member: Member, reported: boolean): Promise<Undo> {
    const { pods } = this.#victims;
    member.held = true;
    await member.kill();
    if (reported) await pods.report(member.name, 'terminated');
    return async () => {
      await member.wake();
      if (reported) await pods.report(member.name, 'running');
    };
  }

  /** Reboots the member's node without a drain. Meanwhile the Node is not Ready, and the pod's status is unchanged. */
  async #reboot(member: Member): Promise<Undo> {
    const { pods } = this.#victims;
    member.held = true;
    await member.restart();
    await pods.reportNode(member.name, 'False');
    return async () => {
      await pods.reportNode(member.name, 'True');
      await member.wake();
    };
  }

  /** Simulates a disk or processor that stalls repeatedly. */
  #stutter(member: Member, over: Promise<void>): Undo {
    const [stopped, running] = STUTTER_MS;
    this.#recordLink(member, 'slowed');
    const ended = over.then(() => 'over' as const);
    const stuttering = (async () => {
      while ((await Promise.race([ended, sleep(0)])) !== 'over') {
        member.pause();
        await sleep(stopped);
        member.resume();
        await sleep(running);
      }
    })();
    return async () => {
      await stuttering;
      this.#recordLink(member, 'freed');
    };
  }

  async #cut(member: Member, { from, way }: Extract<Fault, { kind: 'cut' }>): Promise<Undo> {
    await member.place.cut(from, way);
    this.#recordLink(member, 'cut');
    return async () => {
      this.#recordLink(member, 'joined');
      await member.place.join();
    };
  }

  async #hamper(member: Member, kind: 'slow' | 'loss'): Promise<Undo> {
    const { place } = member;
    this.#recordLink(member, 'slowed');
    await (kind === 'slow' ? place.slowDown() : place.dropPackets());
    return async () => {
      await place.join();
      this.#recordLink(member, 'freed');
    };
  }

  #recordLink(member: Member, state: 'cut' | 'joined' | 'slowed' | 'freed'): void {
    this.#victims.history.add({ kind: 'link', member: member.name, state });
  }

  /** Raises a NOSPACE alarm. etcd rejects writes until it is disarmed. */
  async #raiseAlarm(member: Member): Promise<Undo> {
    // Set before the call: an alarm may be raised even if the call times out.
    this.#alarmed = true;
    await this.#victims.membership.raiseNoSpace(member);
    return () => this.#disarmAlarms();
  }

  async #disarmAlarms(): Promise<void> {
    await etcdctl(this.#victims.members, 'alarm', 'disarm');
    this.#alarmed = false;
  }
}

function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => void setTimeout(resolve, ms));
}
