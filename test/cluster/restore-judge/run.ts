import { MEMBERS } from '../driver/etcd.ts';
import { log } from '../driver/scope.ts';
import { awaitMoment, inject } from './faults.ts';
import { checkReadOnlyRun } from './read-only-run.ts';
import type { Plan } from './plan.ts';
import { expectEveryWrite, expectSnapshot, expectWritesTo, findDifferences, hold } from './promises.ts';
import type { Expectation, Span } from './promises.ts';
import type { Site } from './site.ts';
import { crashMembers, createVolumes, listLostOriginals, markOriginals, mendCrashes } from './volumes.ts';

const EXIT = { done: 0, unchanged: 1, unfinished: 3 };
/** On a busy machine, etcd's default timeouts cause elections, and writes would fail through no fault of the command. */
const VARIANT = {
  env: { ETCD_HEARTBEAT_INTERVAL: '300', ETCD_ELECTION_TIMEOUT: '3000', GOMAXPROCS: '1' },
  pod: { terminationGracePeriodSeconds: 3 },
};

/** One seed: a read-only run, a restore under a fault, and go on or back. */
export class Run {
  readonly #site: Site;
  readonly #plan: Plan;
  readonly #flags: readonly string[];
  readonly #story: string[] = [];
  /** The cluster id before the restore. */
  #original = '';
  /** How many commands have, or may have, restored etcd. */
  #restores = 0;

  constructor(site: Site, plan: Plan) {
    this.#site = site;
    this.#plan = plan;
    const source = plan.source === 'snapshot' ? ['--snapshot', 'saved.db'] : ['--from', plan.member];
    this.#flags = [...source, '--force', '--yes'];
  }

  /** Returns what has happened, or throws at the first broken promise. */
  async judge(): Promise<string> {
    const { ending } = this.#plan;
    const saved = await this.#prepare();
    const code = await this.#restoreUnderFault();
    await this.#checkOriginals();
    if (code !== EXIT.done && ending === 'undo') {
      // A killed command may not have come far enough for there to be anything to undo.
      await this.#undo(code === EXIT.unfinished ? [EXIT.done] : [EXIT.done, EXIT.unchanged]);
    } else {
      if (code !== EXIT.done) await this.#goOn();
      await this.#checkRestored(saved);
      // An undo takes back only the latest restore.
      if (ending !== 'finish' && this.#restores === 1) await this.#undo([EXIT.done]);
    }
    await this.#checkOriginals();
    const acknowledged = this.#site.writer.writes.filter((write) => write.acknowledged);
    return `${this.#story.join(', ')}; ${acknowledged.length} writes`;
  }

  #note(event: string): void {
    this.#story.push(event);
    log(`--- ${event}`);
  }

  async #prepare(): Promise<Span> {
    const { etcd, command } = this.#site;
    const { source, member } = this.#plan;
    log(JSON.stringify(this.#plan));
    await createVolumes(etcd);
    await etcd.install(VARIANT);
    await markOriginals(etcd);
    this.#original = (await etcd.ask(member, 'maintenance/status', {})).header.cluster_id;
    const flags = source === 'snapshot' ? ['--from', member, '--save', 'saved.db'] : [];
    const span = await checkReadOnlyRun(this.#site, () => command.start(flags));
    const others = MEMBERS.filter((other) => other !== member);
    if (source === 'survivor') await crashMembers(etcd, others);
    this.#note(`from a ${source}`);
    return span;
  }

  async #restoreUnderFault(): Promise<number | null> {
    const { etcd, command, writer } = this.#site;
    const { fault, moment, secondRun } = this.#plan;
    const listRestarted = etcd.trackRestarts();
    writer.start();
    const restore = command.start(this.#flags);
    const isInTime = await awaitMoment(etcd, this.#plan, restore);
    this.#note(isInTime ? `${fault} after ${moment}` : `too quick for ${fault}`);
    const runSecond = async (): Promise<void> => {
      const code = await command.run(secondRun === 'same' ? this.#flags : []);
      this.#note(`second run (${secondRun}): ${code}`);
      if (secondRun === 'same' && code === EXIT.done) this.#restores++;
    };
    if (isInTime) await inject(etcd, this.#plan, restore, runSecond);
    const { exitCode: code } = await restore.outcome;
    this.#note(`exit: ${code ?? 'none'}`);
    // Of two runs that start together, either may get its turn.
    if (code !== EXIT.done && this.#restores > 0 && moment === 'begun') return EXIT.done;
    this.#checkExitCode(code, isInTime ? fault : null, listRestarted());
    return code;
  }

  #checkExitCode(code: number | null, fault: Plan['fault'] | null, restarted: readonly string[]): void {
    const { source, member, victim, moment } = this.#plan;
    const hitsVictim = fault === 'podDeleted' || fault === 'volumeFills';
    const allowed: (number | null)[] = hitsVictim ? Object.values(EXIT) : [EXIT.done];
    if (fault === 'killed') allowed.push(EXIT.unchanged, EXIT.unfinished, null);
    hold('exitCodes', [!allowed.includes(code) && `the restore ended with ${code}`]);
    const isExcused = (other: string): boolean =>
      (hitsVictim && other === victim) || (source === 'survivor' && other !== member);
    const stopped = code === EXIT.unchanged ? restarted.filter((other) => !isExcused(other)) : [];
    hold(
      'exitCodes',
      stopped.map((other) => `exit code 1, but ${other} was stopped`),
    );
    if (code === EXIT.done || (code === null && moment === 'oneStarted')) this.#restores++;
  }

  async #goOn(): Promise<void> {
    const code = await this.#site.command.run(this.#flags);
    this.#note(`again: ${code}`);
    hold('exitCodes', [code !== EXIT.done && `after the fault was over, the command ended with ${code}`]);
    this.#restores++;
  }

  async #undo(allowed: readonly (number | null)[]): Promise<void> {
    const { etcd, command, writer } = this.#site;
    if (this.#plan.source === 'survivor') await mendCrashes(etcd);
    writer.start();
    const code = await command.run(['--undo', '--yes']);
    this.#note(`undo: ${code}`);
    hold('exitCodes', [!allowed.includes(code) && `the undo ended with ${code}`]);
    hold('originals', await this.#compare(expectWritesTo(this.#original)));
  }

  async #checkRestored(saved: Span): Promise<void> {
    const { source } = this.#plan;
    const expectation = source === 'snapshot' ? expectSnapshot(saved, this.#original) : expectEveryWrite;
    hold(source === 'member' ? 'acknowledged' : 'proved', await this.#compare(expectation));
    const unchanged = (await this.#site.etcd.readAll()).filter(({ clusterId }) => clusterId === this.#original);
    hold(
      'proved',
      unchanged.map(({ member }) => `${member} still runs on its old data`),
    );
  }

  async #checkOriginals(): Promise<void> {
    // A rename that a killed command has begun can hide a folder from one search.
    if ((await listLostOriginals(this.#site.etcd)).length === 0) return;
    const lost = await listLostOriginals(this.#site.etcd);
    hold(
      'originals',
      lost.map((member) => `the volume of ${member} no longer has its old WAL`),
    );
  }

  async #compare(expectation: Expectation): Promise<string[]> {
    const { etcd, writer } = this.#site;
    await writer.awaitWrite();
    await writer.stop();
    return findDifferences(await etcd.readAll(), writer.writes, expectation);
  }
}
