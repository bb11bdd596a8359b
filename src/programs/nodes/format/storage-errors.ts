import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import type { LockedError } from '../../../common/runtime/runtime.ts';
import { directoriesOf } from './storage-formatter.ts';
import { ToolError } from '../../../common/base/tool-error.ts';

/* The errors of commands that cannot start a node on its directories. */

export function inUseError({ path, holderPid, isInDoubt, message }: LockedError): ToolError {
  if (isInDoubt) return new ToolError(message);
  const holder =
    holderPid === undefined ? 'a process of another container or machine' : `process ${holderPid}`;
  return new ToolError(`${path}: the directory is in use by ${holder}; stop that one first`);
}

/** The error for unformatted storage of a cluster's only controller. */
export function notFormattedError(config: KafkaConfig): ToolError {
  const voters = config.quorumVoters.length > 0 ? '' : ' --standalone';
  return new ToolError(
    `${directoriesOf(config).join(', ')}: not formatted. Format once with 'odradek storage format${voters} -t ID -c ` +
      "FILE', where 'odradek storage random-uuid' makes an ID. If the node has run before, do not format: mount its disk",
  );
}
