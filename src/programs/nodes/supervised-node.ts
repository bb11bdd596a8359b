import type { NodeStatus } from '../../broker/server/wiring/node-status.ts';
import type { KafkaConfig } from '../../common/config/kafka-config.ts';

/** A node that runs as a process of its own. */
export interface SupervisedNode {
  /** The path of the node's configuration file. */
  readonly path: string;
  /** `key=value` pairs that override the file. */
  readonly overrides: readonly string[];
  readonly config: KafkaConfig;
}

/** The status of a process that runs nodes. `ended` is its last one, with the reason if it has failed. */
export type ServiceStatus = NodeStatus | { readonly phase: 'ended'; readonly text: string };

/** The values of `--log-format`. */
export type LogFormat = 'text' | 'json';

/** Set for a node whose standard input is a pipe from its supervisor. The node stops when that pipe closes. */
export const SUPERVISED_VARIABLE = 'ODRADEK_SUPERVISED';
