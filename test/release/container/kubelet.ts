import { setTimeout as sleep } from 'node:timers/promises';
import { type ControlPlane, LIFE } from './control-plane.ts';
import type { Engine } from './engine.ts';
import {
  NAMESPACE,
  type Pod,
  type PodContainer,
  type Probe,
  prepareVolumes,
  wordsOf,
} from './pod-containers.ts';

/** The engine's network for pods. */
export const NETWORK = 'pods';
const SUBNET = '10.202.0';
const MACHINE = 'machine';
const PERIOD_MS = 500;
const RESTART_MS = 3_000;

interface PodState {
  pod: Pod;
  readonly index: number;
  /** Whether the API has the pod no more, or has begun to delete it. */
  isDeleted: boolean;
  status: string;
}

/** A node that was running when its pod was deleted. */
export interface Stop {
  readonly name: string;
  /** The other pods of nodes that did not answer `/readyz` with 200 at that moment. */
  readonly unready: readonly string[];
}

/**
 * Stands in for the scheduler, the kubelet and the provider of volumes: runs the pods of the namespace `default` as
 * containers of the engine, probes them, and reports their status.
 */
export class Kubelet {
  readonly stops: Stop[] = [];
  /** The output of all containers, by the names of their pods. */
  readonly logs = new Map<string, string>();
  /** The names of the pods whose machines have no power. Their containers are killed, and their deletion waits. */
  readonly powerless = new Set<string>();
  /** Rejects if this stand-in itself fails. */
  readonly failure: Promise<never>;
  private readonly engine: Engine;
  private readonly plane: ControlPlane;
  private readonly images: Readonly<Record<string, readonly string[]>>;
  private readonly states = new Map<string, PodState>();
  private fail!: (error: unknown) => void;
  private isClosed = false;

  /** `images` has the words for `podman run` that stand for each image. Other images cannot be pulled. */
  constructor(engine: Engine, plane: ControlPlane, images: Readonly<Record<string, readonly string[]>>) {
    this.engine = engine;
    this.plane = plane;
    this.images = images;
    this.failure = new Promise((_, reject) => (this.fail = reject));
  }

  async start(): Promise<void> {
    const ranges = [`--subnet=${SUBNET}.0/23`, '--ip-range=10.202.1.0/24'];
    await this.engine.podman(['network', 'create', ...ranges, NETWORK]);
    await this.plane.ask('POST', '/api/v1/nodes', { metadata: { name: MACHINE } });
    await this.plane.ask('POST', '/apis/storage.k8s.io/v1/storageclasses', {
      metadata: { name: 'folders', annotations: { 'storageclass.kubernetes.io/is-default-class': 'true' } },
      provisioner: 'check',
      allowVolumeExpansion: true,
    });
    this.watch(this.followPods());
  }

  close(): void {
    this.isClosed = true;
  }

  /** The status of an HTTP request to a pod. */
  async get(name: string, path: string, port = 9404): Promise<number> {
    return (await this.plane.send('GET', `${NAMESPACE}/pods/${name}:${port}/proxy${path}`)).status;
  }

  private watch(work: Promise<void>): void {
    work.catch(error => this.isClosed || this.fail(error));
  }

  private async followPods(): Promise<void> {
    for (; !this.isClosed; await sleep(PERIOD_MS)) {
      const { items } = await this.plane.ask<{ items: Pod[] }>('GET', `${NAMESPACE}/pods`);
      for (const [uid, state] of this.states)
        state.isDeleted = !items.some(({ metadata }) => metadata.uid === uid && !metadata.deletionTimestamp);
      for (const pod of items.filter(({ metadata }) => !this.states.has(metadata.uid))) {
        const state = { pod, index: this.states.size + 2, isDeleted: false, status: '' };
        this.states.set(pod.metadata.uid, state);
        this.watch(this.runPod(state));
      }
    }
  }

  private async runPod(state: PodState): Promise<void> {
    const { metadata, spec } = state.pod;
    const { name, uid } = metadata;
    const path = `${NAMESPACE}/pods/${name}`;
    await this.plane.send('POST', `${path}/binding`, { metadata: { name, uid }, target: { name: MACHINE } });
    const folders = await prepareVolumes(this.plane, state.pod);
    const remaining = [...(spec.initContainers ?? []), spec.containers[0]];
    while (!state.isDeleted || this.powerless.has(name)) {
      if (this.isClosed) return;
      const container = remaining[0]!;
      const canStart = !this.powerless.has(name) && container.image in this.images;
      if (canStart && (await this.runContainer(state, container, folders)) && remaining.length > 1)
        remaining.shift();
      else if (!state.isDeleted) await sleep(RESTART_MS);
      else await sleep(PERIOD_MS);
    }
    await this.plane.send('DELETE', path, { gracePeriodSeconds: 0, preconditions: { uid } });
  }

  /** Resolves when the container has ended, to whether it has succeeded. */
  private async runContainer(state: PodState, container: PodContainer, folders: Map<string, string>) {
    const { name, uid } = state.pod.metadata;
    const isMain = container === state.pod.spec.containers[0];
    const { options, args } = wordsOf(state.pod, container, folders);
    const mac = `02:00:00:00:00:${state.index.toString(16).padStart(2, '0')}`;
    const network = [`--network=${NETWORK}`, `--ip=${SUBNET}.${state.index}`, `--mac-address=${mac}`];
    const words = ['podman', 'run', '--rm', `--name=${uid}`, ...network, ...options];
    const { child, result } = this.engine.spawn([...words, ...this.images[container.image]!, ...args], LIFE);
    for (const stream of [child.stdout!, child.stderr!])
      stream.on('data', chunk => this.logs.set(name, (this.logs.get(name) ?? '') + chunk));
    let hasSucceeded: boolean | undefined;
    result.then(
      () => (hasSucceeded = true),
      () => (hasSucceeded = false),
    );

    const { startupProbe, readinessProbe } = container;
    let [hasStarted, isSignalled, probedMs] = [startupProbe === undefined, false, 0];
    let failures = readinessProbe?.failureThreshold ?? 0;
    if (isMain) await this.report(state, 'running', false);
    for (; hasSucceeded === undefined && !this.isClosed; await sleep(PERIOD_MS)) {
      if (isSignalled) continue;
      if (this.powerless.has(name)) isSignalled = await this.signal(uid, 'KILL');
      else if (state.isDeleted) {
        if (container.name === 'node' && hasStarted) await this.noteStop(name);
        hasStarted = false;
        isSignalled = await this.signal(uid, 'TERM');
      } else if (isMain && !hasStarted) hasStarted = await this.passes(name, container, startupProbe!);
      else if (readinessProbe && Date.now() - probedMs >= readinessProbe.periodSeconds * 1000) {
        probedMs = Date.now();
        failures = (await this.passes(name, container, readinessProbe)) ? 0 : failures + 1;
        await this.report(state, 'running', failures < readinessProbe.failureThreshold);
      }
    }
    // A machine without power reports nothing. Kubernetes then takes only the readiness away.
    if (isMain) await this.report(state, this.powerless.has(name) ? 'running' : 'waiting', false);
    return hasSucceeded;
  }

  /** Fails while the container is still being created. */
  private async signal(uid: string, signal: string): Promise<boolean> {
    const { exitCode } = await this.engine.podman(['kill', `--signal=${signal}`, uid], {
      allowedExitCodes: [125],
    });
    return exitCode === 0;
  }

  private async passes(name: string, { ports }: PodContainer, { httpGet }: Probe): Promise<boolean> {
    const port = ports?.find(each => each.name === httpGet.port)?.containerPort ?? Number(httpGet.port);
    return (await this.get(name, httpGet.path, port)) === 200;
  }

  private async noteStop(name: string): Promise<void> {
    const nodes = [...this.states.values()].filter(({ pod }) => pod.spec.subdomain !== undefined);
    const others = [...new Set(nodes.map(({ pod }) => pod.metadata.name))].filter(other => other !== name);
    const statuses = await Promise.all(others.map(other => this.get(other, '/readyz')));
    this.stops.push({ name, unready: others.filter((_, index) => statuses[index] !== 200) });
  }

  private async report(state: PodState, phase: 'running' | 'waiting', ready: boolean): Promise<void> {
    const { metadata, spec } = state.pod;
    const [{ name, image }] = spec.containers;
    const ip = `${SUBNET}.${state.index}`;
    const status = {
      phase: 'Running',
      podIP: ip,
      podIPs: [{ ip }],
      conditions: [{ type: 'Ready', status: ready ? 'True' : 'False' }],
      containerStatuses: [{ name, image, imageID: '', restartCount: 0, ready, state: { [phase]: {} } }],
    };
    if (JSON.stringify(status) === state.status) return;
    state.status = JSON.stringify(status);
    const patch = { metadata: { uid: metadata.uid }, status };
    await this.plane.ask('PATCH', `${NAMESPACE}/pods/${metadata.name}/status`, patch);
  }
}
