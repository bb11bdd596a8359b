import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import type { MigrationStatus } from '../../../src/programs/diagnosis/migration/migration-status.ts';
import type { ClusterNode } from '../../support/processes/cluster-process.ts';
import type { Clients } from './clients.ts';
import { statesOf } from './cluster-state.ts';
import { groupKindsOf, type Scenario } from './scenarios.ts';
import type { Program, Deployment } from './deployment.ts';

const ONLY_APACHE = process.env['ONLY_APACHE'] === '1';

/** The limits of every wait for a condition. */
export const SOON = { interval: 400, timeout: 90_000 };

/** A cluster under load, and the steps of the manual. */
export class Migration {
  readonly deployment: Deployment;
  readonly clients: Clients;
  /** The groups that report their records. Kafka Streams is judged by its output. */
  readonly groups: readonly string[];
  private readonly scenario: Scenario;
  private state: readonly string[] = [];
  private steps = 0;
  private readonly shownErrors = new Set<string>();

  constructor(scenario: Scenario, deployment: Deployment, clients: Clients) {
    this.scenario = scenario;
    this.deployment = deployment;
    this.clients = clients;
    this.groups = groupKindsOf(scenario).filter(kind => kind !== 'streams');
  }

  /** Starts the load, and waits until it has made all its internal topics. */
  async begin(): Promise<void> {
    await this.clients.tell('start');
    await this.awaitProgress();
    await this.changeState();
    // Only Apache Kafka has answered so far. Kafka Streams, for example, may have asked twice for an internal topic.
    const { errorAnswers } = this.clients.history;
    console.info(`Errors before the move: ${[...errorAnswers].join(', ') || 'none'}`);
    errorAnswers.clear();
  }

  /** Replaces every node, in the order that `migrate status` names. */
  async moveAllTo(program: Program): Promise<void> {
    const left = new Set(this.deployment.cluster.nodes.map(({ id }) => id));
    const started = ONLY_APACHE ? 'apache-kafka' : program;
    let status = await this.awaitNext(program, left);
    while (left.size > 0) {
      expect(status).toMatchObject({ answer: 'stop', obstacles: [] });
      expect(left.delete(status.next!)).toBe(true);
      const node = this.deployment.cluster.node(status.next!);
      const startedAt = performance.now();
      await this.stop(node);
      // As an operator would, ask at once: the answer must not come before the node is back.
      const starting = this.deployment.start(node, started);
      [status] = await Promise.all([this.awaitNext(program, left), starting]);
      const seconds = ((performance.now() - startedAt) / 1000).toFixed(1);
      expect(status.nodes.find(({ id }) => id === node.id)?.software?.product).toBe(started);
      if (node.roles.includes('broker')) await this.deployment.run('elect');
      await this.verifyStep();
      console.info(
        `Node ${node.id} ran ${started} in sync after ${seconds} s. New errors: ${this.newErrors()}`,
      );
    }
    expect(status.answer).toBe('done');
  }

  private newErrors(): string {
    const { errorAnswers, exceptions } = this.clients.history;
    const all = new Set([...errorAnswers, ...exceptions.map(({ client, name }) => `${client} ${name}`)]);
    const unshown = [...all].filter(error => !this.shownErrors.has(error));
    for (const error of unshown) this.shownErrors.add(error);
    return unshown.join(', ') || 'none';
  }

  private async awaitNext(program: Program, left: ReadonlySet<number>): Promise<MigrationStatus> {
    const chosen = ONLY_APACHE && left.size > 0 ? ['--node', `${Math.min(...left)}`] : [];
    const more = ['--json', '--controller-config', this.deployment.clientFile('controller'), ...chosen];
    return JSON.parse(
      (await this.deployment.run(program === 'odradek' && !ONLY_APACHE ? 'wait' : 'waitBack', more)).stdout,
    );
  }

  private async stop(node: ClusterNode): Promise<void> {
    const isKill = this.scenario.signal === 'KILL';
    await this.deployment.run('stop', isKill ? ['--signal', 'KILL'] : [], node);
    // Java ends with 143 after SIGTERM.
    await expect
      .poll(() => node.process.unexpectedExit, SOON)
      .toBeOneOf<unknown>(isKill ? ['SIGKILL'] : [0, 143]);
  }

  private async verifyStep(): Promise<void> {
    await this.expectStateUnchanged();
    await this.awaitProgress();
    await this.changeState();
  }

  async expectStateUnchanged(): Promise<void> {
    await expect.poll(() => statesOf(this.deployment), SOON).toEqual([this.state, this.state, this.state]);
  }

  /** Waits until every producer and group and Kafka Streams have gone on, and audits all records. */
  private async awaitProgress(): Promise<void> {
    const { history } = this.clients;
    const [before, counted] = [history.progress(this.groups), history.counted];
    const stalled = (): string[] =>
      [...history.progress(this.groups)]
        .filter(([name, count]) => count <= before.get(name)!)
        .map(([name]) => name);
    await expect.poll(stalled, SOON).toEqual([]);
    await this.auditUntil(() => (history.counted > counted ? [] : ['Kafka Streams stalls']));
  }

  /** Audits until `waitingFor` lists nothing. Any audit that finds a problem fails the check. */
  async auditUntil(waitingFor: () => string[]): Promise<void> {
    const deadline = performance.now() + SOON.timeout;
    for (;;) {
      await this.clients.tell('audit');
      expect(this.clients.history.problems()).toEqual([]);
      if (waitingFor().length === 0 || performance.now() > deadline) break;
      await sleep(SOON.interval);
    }
    expect(waitingFor()).toEqual([]);
  }

  /** Changes every kind of state, and records it when all brokers show the change. */
  private async changeState(): Promise<void> {
    const step = this.steps++;
    await this.clients.tell(`change ${step}`);
    const parts = [
      ...['topic', 'acl', 'user', 'quota', 'offset'].map(kind => new RegExp(`^${kind} .*step-${step}"`)),
      ...[86_400_000, 2_000_000].map(base => new RegExp(`^config .*"${base + step}"`)),
    ];
    const changed = expect.arrayContaining(parts.map(part => expect.stringMatching(part)));
    const kept = this.state.filter(
      line => !/^config \["(events","retention\.ms|","message\.max\.bytes)"/.test(line),
    );
    let states: string[][] = [];
    await expect
      .poll(async () => (states = await statesOf(this.deployment)), SOON)
      .toEqual([changed, changed, changed]);
    expect(states[0]).toEqual(expect.arrayContaining(kept));
    this.state = states[0]!;
  }
}
