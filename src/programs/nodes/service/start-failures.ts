import { MetaPropertiesError } from '../../../broker/log/directories/meta-properties.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { LockedError } from '../../../common/runtime/runtime.ts';
import { inUseError } from '../format/storage-errors.ts';

/* Tells the failures of a start that need a person from those after which another try can succeed. */

/** `EX_CONFIG` of sysexits.h. The unit has it in `RestartPreventExitStatus`. */
export const PERMANENT_EXIT_CODE = 78;

/** A failure that can end without a change on this node. */
export class TemporaryError extends ToolError {}

const PERMANENT_CODES: ReadonlySet<number> = new Set([
  Errors.INVALID_CONFIG,
  Errors.INCONSISTENT_CLUSTER_ID,
  Errors.INVALID_REGISTRATION,
  Errors.UNSUPPORTED_VERSION,
  Errors.CLUSTER_AUTHORIZATION_FAILED,
]);
// An error that wraps another one keeps only its message, so these patterns look at messages.
const PERMANENT_CAUSE = /\bE(ACCES|PERM|ROFS|NOTDIR|ISDIR|LOOP|NAMETOOLONG)\b|Run the same command again/;
const TEMPORARY_CAUSES = [
  /\bE(ADDRINUSE|ADDRNOTAVAIL|NOTFOUND|AI_AGAIN|CONNREFUSED|(HOST|NET)UNREACH|TIMEDOUT)\b/,
  /\bE(IO|STALE|NOSPC|[MN]FILE|NOMEM)\b/,
  // The clock may not be set yet, and a module may wait for a server.
  /is not valid before|has not loaded within/,
];

/** Failures with a cause outside the program get a message without a stack. */
export function startFailure(error: unknown): unknown {
  if (error instanceof LockedError) return new TemporaryError(inUseError(error).message);
  const { code, message } = error as { code?: unknown; message: string };
  // The message of a system error already names the operation and the path or address.
  const isOfSystem = typeof code === 'string' && /^E(AI_)?[A-Z0-9]+$/.test(code);
  if (!(isOfSystem || error instanceof MetaPropertiesError || error instanceof KafkaError)) return error;
  const needsPerson =
    error instanceof MetaPropertiesError ||
    PERMANENT_CODES.has(code as number) ||
    PERMANENT_CAUSE.test(message);
  return needsPerson ? new ToolError(message) : new TemporaryError(message);
}

/** Whether every further start would fail with this error. A crash is not permanent. */
export function isPermanent(error: unknown): boolean {
  const failure = startFailure(error);
  return (
    failure instanceof ToolError &&
    !(failure instanceof TemporaryError) &&
    !TEMPORARY_CAUSES.some(cause => cause.test(failure.message))
  );
}
