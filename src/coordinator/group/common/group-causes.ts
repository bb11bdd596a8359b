import { logCause, type LogFields, type Logger, type LogLevel } from '../../../base/logger.ts';

/** A member as logs and `odradek why group` name it. Both kinds of members have these fields. */
interface NamedMember {
  readonly memberId: string;
  readonly clientId: string;
  readonly clientHost: string;
}

/** Logs a decision of the coordinator about a group, and notes it for `odradek why group`. */
export function logGroupCause(
  logger: Logger,
  groupId: string,
  message: string,
  fields: LogFields,
  level?: LogLevel,
): void {
  logCause(logger, { type: 'group', name: groupId }, message, { groupId, ...fields }, level);
}

export function memberFields({ memberId, clientId, clientHost }: NamedMember): LogFields {
  return { memberId, clientId, clientHost };
}
