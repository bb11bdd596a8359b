import { logCause, type LogFields, type Logger, type LogLevel } from '../../../../common/base/logger.ts';

/** The fields by which logs and `odradek why group` identify a member of any type of group. */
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
