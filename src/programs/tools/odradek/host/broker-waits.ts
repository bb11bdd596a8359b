import { KafkaError } from '../../../../common/protocol/errors.ts';
import { describeCluster } from '../../../../common/client/cluster/cluster-nodes.ts';
import { listPartitions } from '../../../../common/client/admin/topics.ts';
import type { SupervisedNode } from '../../../nodes/supervised-node.ts';
import { sleep } from '../../../../common/runtime/waits.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { type HostClient, type HostLogin, isRefusal } from './host-client.ts';

const POLL_MS = 200;
/** A wait prints its reason after this time, and then at each {@link REPEAT_MS}. */
const SILENCE_MS = 3_000;
const REPEAT_MS = 15_000;

export interface HostAccess {
  readonly login: HostLogin;
  /** How long to wait for each broker, in seconds. */
  readonly timeout: number;
}

/** Whether the broker is unfenced and all its replicas are in sync, according to its own metadata. */
export async function isInSync(
  { client, addressOf, checkRights }: HostClient,
  node: SupervisedNode,
): Promise<boolean> {
  const { config } = node;
  await checkRights();
  const { brokers } = await describeCluster(client);
  if (brokers.find(({ id }) => id === config.nodeId)?.fenced !== false) return false;
  const partitions = await listPartitions(client, addressOf(node));
  return partitions.every(
    ({ replicas, isr }) => !replicas.includes(config.nodeId) || isr.includes(config.nodeId),
  );
}

/** Polls until `condition` holds, and prints `problem` meanwhile. Throws `ToolError` with it after `seconds`. */
export async function waitFor(
  { runtime: { clock, timers }, print }: ToolContext,
  seconds: number,
  problem: string | (() => string),
  condition: () => Promise<boolean>,
): Promise<void> {
  const deadlineMs = clock.monotonicMs() + seconds * 1_000;
  let failure = '';
  const reason = (): string => (typeof problem === 'string' ? problem : problem()) + failure;
  // A timer prints the reason, because one request can take most of a minute.
  const tell = (): void => {
    print(`Waiting: ${reason()}`);
    timer = timers.after(REPEAT_MS, tell);
  };
  let timer = timers.after(SILENCE_MS, tell);
  try {
    for (; ; await sleep(timers, POLL_MS)) {
      try {
        if (await condition()) return;
        failure = '';
      } catch (error) {
        if (!(error instanceof KafkaError) || isRefusal(error)) throw error;
        failure = ` (${error.message})`;
      }
      if (clock.monotonicMs() < deadlineMs) continue;
      throw new ToolError(
        `${reason()}. Waited ${seconds} s; the other brokers go on as they are. The log of that broker says why`,
      );
    }
  } finally {
    timer.cancel();
  }
}
