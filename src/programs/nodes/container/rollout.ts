import { type Logger, silentLogger } from '../../../common/base/logger.ts';
import { formatHostAndPort } from '../../../common/config/listeners.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import { sleep } from '../../../common/runtime/waits.ts';
import { isAnswering } from './closed-port.ts';
import type { KubernetesApi, Pod, StatefulSet } from './kubernetes-api.ts';
import { nextRolloutStep, type PodJudge, type RolloutPod } from './rollout-step.ts';
import { isPause, judgeStop } from '../../../broker/metadata/stop-rule.ts';
import { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import { surveyForStop } from '../../diagnosis/health/stop-survey.ts';
import { HELD_APIS } from '../../diagnosis/health/survey.ts';
import { ifGiven } from '../../diagnosis/refusals.ts';
import { stopObstacle } from '../../diagnosis/stop-obstacles.ts';

/** The port at which all pods of the chart answer `/readyz`. */
export const PROBE_PORT = 9404;

/** The listener that the chart gives to each broker, without a login. */
const BROKER_PORT = 9092;
const CHECKSUM_ANNOTATION = 'checksum/nodes';
/** The name of the container of a node. A service mesh may add others. */
const NODE_CONTAINER = 'node';
const ROLLOUT_LABELS = { 'app.kubernetes.io/component': 'rollout' };
const BUSY_PERIOD_MS = 2_000;
const IDLE_PERIOD_MS = 10_000;
const PROBE_TIMEOUT_MS = 5_000;
const PROBE_BYTES_MAX = 64 * 1024;

interface SeenPod extends RolloutPod {
  /** `undefined` if the pod does not exist. */
  readonly resource: Pod | undefined;
}

/** The StatefulSets of one version of a release. */
export interface RolloutTarget {
  /** In the order of their replacement. */
  readonly sets: readonly string[];
  /** The chart gives it to the sets as an annotation. While they have another one, another process is in charge. */
  readonly checksum: string;
  /** The controllers' port, if the chart's network policy closes it to this pod. */
  readonly closedPort?: number | undefined;
}

/**
 * Replaces the outdated pods of the Helm chart, one at a time. Kubernetes' own rolling update does not look at pods
 * with a lower index, nor at another StatefulSet, so it would stop a second node. A rollout keeps its state in
 * Kubernetes, and can be restarted at any time.
 */
export class Rollout {
  private readonly runtime: Runtime;
  private readonly logger: Logger;
  private readonly api: KubernetesApi;
  private readonly target: RolloutTarget;
  private lacking: readonly string[] = ['the pods have not been read yet'];
  private logged = '';
  /** The uid of the pod that the previous look has chosen for eviction. */
  private chosen: string | undefined;

  constructor(runtime: Runtime, logger: Logger, api: KubernetesApi, target: RolloutTarget) {
    this.runtime = runtime;
    this.logger = logger;
    this.api = api;
    this.target = target;
  }

  /** Empty from the moment when all pods are up to date and ready, until the next change. `helm --wait` waits for it. */
  problems(): readonly string[] {
    return this.lacking;
  }

  /** Never ends. */
  async run(): Promise<never> {
    for (;;) {
      await this.look().catch((error: Error) =>
        this.report('warn', `the rollout tries again: ${error.message}`),
      );
      await sleep(this.runtime.timers, this.lacking.length === 0 ? IDLE_PERIOD_MS : BUSY_PERIOD_MS);
    }
  }

  private async look(): Promise<void> {
    const { chosen } = this;
    this.chosen = undefined;
    const sets = await Promise.all(this.target.sets.map(name => this.api.statefulSet(name)));
    const unsettled = sets.flatMap(set => this.whyUnsettled(set) ?? []);
    if (unsettled.length > 0) return this.waitFor(unsettled);

    let pods = (await Promise.all(sets.map(async set => seenPods(set, await this.api.podsOf(set))))).flat();
    if (pods.some(pod => pod.isOutdated)) {
      this.lacking = ['pods are being replaced'];
      // The pod of the previous revision stays until this one is ready, and a rollback returns to it. While Kubernetes
      // still lists it as ready, `helm rollback --wait` would end at once, with a node down.
      const stale = (await this.api.podsOf(sets[0]!, ROLLOUT_LABELS)).filter(isReady);
      if (stale.length > 0)
        return this.waitFor(stale.map(pod => `${pod.metadata.name}: the pod has not seen the change yet`));
      pods = await Promise.all(pods.map(pod => this.withOwnAnswer(pod)));
    } else if (this.lacking.length === 0) return;

    const step = await nextRolloutStep(pods, () => this.survey(pods));
    if (step.kind === 'wait') return this.waitFor(step.reasons);
    if (step.kind === 'done') {
      const leak = await this.findLeak(pods);
      if (leak !== undefined) return this.waitFor([leak]);
      this.lacking = [];
      return this.report('info', 'all pods are up to date and ready');
    }
    const resource = step.pod.resource!;
    this.chosen = resource.metadata.uid;
    // A node that has just returned from a pause has old metadata, so two looks in a row must agree.
    if (step.pod.isRunning && chosen !== this.chosen) return;
    await this.api.remove(resource, step.kind);
    this.report('info', `the rollout replaces ${step.pod.name}`);
  }

  /** Says what to do if a controller answers at the port that the network policy closes. */
  private async findLeak(pods: readonly SeenPod[]): Promise<string | undefined> {
    const { closedPort: port } = this.target;
    if (port === undefined) return undefined;
    const hosts = pods.flatMap(({ name, resource }) => (isController(name) && resource?.status?.podIP) || []);
    const answers = await Promise.all(hosts.map(host => isAnswering(this.runtime, { host, port })));
    if (!answers.includes(true)) return undefined;
    return (
      `the network policy: port ${port} is still open, so other pods can use the cluster without a login. Turn on the ` +
      "enforcement of network policies in your Kubernetes cluster, or set the chart's networkPolicy.enabled=false to accept that"
    );
  }

  /** Resolves to `undefined` if the brokers cannot be asked, as behind a network policy. */
  private async survey(pods: readonly SeenPod[]): Promise<PodJudge<SeenPod> | undefined> {
    const brokers = pods.flatMap(({ name, resource }) => {
      const host = resource?.status?.podIP;
      return host === undefined || isController(name) ? [] : [{ host, port: BROKER_PORT }];
    });
    if (brokers.length === 0) return undefined;
    const client = new ClusterClient(this.runtime, silentLogger, brokers, {}, { separateApis: HELD_APIS });
    const facts = await ifGiven(surveyForStop(client)).finally(() => client.close());
    // Settings may have given the nodes other ids than the chart does.
    const isListed = ({ name, problem }: SeenPod): boolean =>
      problem !== undefined ||
      facts!.voters.has(nodeIdOf(name)) ||
      facts!.troubleOf(nodeIdOf(name)) !== 'down';
    if (facts === undefined || facts.gaps.length > 0 || !pods.every(isListed)) return undefined;
    return ({ name }) =>
      judgeStop(facts, [nodeIdOf(name)])
        .filter(finding => !isPause(finding))
        .map(finding => stopObstacle(finding, [nodeIdOf(name)]).reason);
  }

  private whyUnsettled({ metadata, status }: StatefulSet): string | undefined {
    if (metadata.annotations?.[CHECKSUM_ANNOTATION] !== this.target.checksum)
      return `${metadata.name}: the StatefulSet belongs to another revision of the release`;
    if (status?.observedGeneration !== metadata.generation)
      return `${metadata.name}: Kubernetes has not seen the change of the StatefulSet yet`;
    return undefined;
  }

  /** Asks the node itself: its pod's status lags, and stays ready while replicas fall behind. */
  private async withOwnAnswer(pod: SeenPod): Promise<SeenPod> {
    const host = pod.resource?.status?.podIP;
    if (pod.problem !== undefined || host === undefined) return pod;
    const url = `http://${formatHostAndPort({ host, port: PROBE_PORT })}/readyz?strict`;
    const limits = { timeoutMs: PROBE_TIMEOUT_MS, maxBytes: PROBE_BYTES_MAX };
    const problem = await this.runtime.http!.ask({ url, method: 'GET', headers: {}, ...limits }).then(
      ({ status, body }) => (status === 200 ? undefined : body.toString().trim().replaceAll('\n', ', ')),
      (error: Error) => `${url} does not answer: ${error.message}`,
    );
    return { ...pod, problem };
  }

  private waitFor(reasons: readonly string[]): void {
    this.lacking = reasons;
    this.report('info', `the rollout waits for ${reasons.join('; ')}`);
  }

  /** Logs a line unless it repeats the previous one. */
  private report(level: 'info' | 'warn', line: string): void {
    if (line !== this.logged) this.logger[level](line);
    this.logged = line;
  }
}

function isReady({ metadata, status }: Pod): boolean {
  const condition = status?.conditions?.find(each => each.type === 'Ready');
  return (
    metadata.deletionTimestamp === undefined && status?.podIP !== undefined && condition?.status === 'True'
  );
}

function isController(podName: string): boolean {
  return /-controller-\d+$/.test(podName);
}

/** The chart's properties files derive the id from the pod's index in this way. */
function nodeIdOf(podName: string): number {
  return Number(`${isController(podName) ? '100' : ''}${podName.slice(podName.lastIndexOf('-') + 1)}`);
}

/** The pods that `set` should have, the highest index first, and the surplus pods that have not ended yet. */
function seenPods(set: StatefulSet, existing: readonly Pod[]): SeenPod[] {
  const wanted = Array.from(
    { length: set.spec.replicas },
    (_, index) => `${set.metadata.name}-${index}`,
  ).reverse();
  const byName = new Map(existing.map(pod => [pod.metadata.name, pod]));
  return [...new Set([...wanted, ...byName.keys()])].map(name => {
    const resource = byName.get(name);
    const gone = { name, resource, isOutdated: false, isRunning: false };
    if (resource === undefined) return { ...gone, problem: 'the pod does not exist' };
    const { metadata, status = {} } = resource;
    if (metadata.deletionTimestamp !== undefined || !wanted.includes(name))
      return { ...gone, problem: 'the pod is ending' };
    const node = status.containerStatuses?.find(each => each.name === NODE_CONTAINER);
    return {
      name,
      resource,
      isOutdated: metadata.labels['controller-revision-hash'] !== set.status?.updateRevision,
      isRunning: isReady(resource) || node?.state?.running !== undefined,
      problem: isReady(resource) ? undefined : 'the pod is not ready',
    };
  });
}
