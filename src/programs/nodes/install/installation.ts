import { ToolError } from '../../../common/base/tool-error.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import type { Account, Administration } from '../../../common/runtime/administration.ts';
import type { NodeContext } from '../node-context.ts';
import type { Bundle } from '../bundle/bundle.ts';
import { isSystemError } from '../../../common/runtime/system-error.ts';

/** One run of `odradek node install`. */
export interface Installation {
  /** Its working directory and its environment are those of the service. */
  readonly context: NodeContext;
  readonly admin: Administration;
  /** The account of the service. */
  readonly account: Account;
  readonly bundle: Bundle;
  /** The bundle that was installed before, if there was one. */
  readonly previous: Bundle | undefined;
  /** The files of the bundle, with the changes that were made on this machine. */
  readonly files: Bundle['files'];
  /** The name of this machine. */
  readonly host: string;
  /** The path of {@link config}, which is a temporary one until the files are in place. */
  readonly configuration: string;
  /** The configuration with which the node will run. */
  readonly config: KafkaConfig;
  /** The configuration before this run, if there was one that can be loaded. */
  readonly installed: KafkaConfig | undefined;
  /** The directories of the node and of the machine's further brokers, beginning with that of the metadata log. */
  readonly directories: readonly string[];
  /** Reports a change that was made to the machine. */
  changed(what: string): void;
}

/** Runs a program of the system, and returns its output. Throws {@link ToolError} if it fails. */
export async function succeed(admin: Administration, program: string, ...args: string[]): Promise<string> {
  const { exitCode, output, errorOutput } = await admin.run(program, args);
  if (exitCode !== 0)
    throw new ToolError(`'${[program, ...args].join(' ')}' has failed: ${errorOutput.trim()}`);
  return output.trim();
}

/** Returns `undefined` if the system refuses `work`. */
export function attempt<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch (error) {
    if (isSystemError(error)) return undefined;
    throw error;
  }
}
