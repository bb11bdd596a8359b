import type { Int64 } from '../../../../common/base/int64.ts';
import {
  createToken,
  type DelegationToken,
  describeTokens,
  expireToken,
  type Principal,
  renewToken,
} from '../../../../common/client/admin/delegation-tokens.ts';
import { withClient } from '../../frame/with-cluster.ts';
import { printLines } from '../../frame/output.ts';
import { formatTime } from '../../../../common/base/text/time-text.ts';
import type { ToolContext } from '../../frame/tool-context.ts';
import { CONNECTION_OPTIONS, connectionOf } from '../common/common-options.ts';
import { kafkaTool } from '../common/kafka-tool.ts';
import { ArgumentError, type ParsedOptions } from '../common/option-parser.ts';

const OPTIONS = {
  ...CONNECTION_OPTIONS,
  create: { describe: 'Create a token.' },
  renew: { describe: 'Renew a token.' },
  expire: { describe: 'Let a token expire.' },
  describe: { describe: 'Print tokens.' },
  'owner-principal': { argument: 'type:name', isOptional: true, describe: 'Who the token is for.' },
  'renewer-principal': { argument: 'type:name', isOptional: true, describe: 'Who may renew it.' },
  'max-life-time-period': {
    argument: 'ms',
    isOptional: true,
    describe: 'With --create: how long it can be renewed; -1 for what the brokers allow.',
  },
  'renew-time-period': {
    argument: 'ms',
    isOptional: true,
    describe: 'With --renew: how long it lives from now on; -1 for the default of the brokers.',
  },
  'expiry-time-period': {
    argument: 'ms',
    isOptional: true,
    describe: 'With --expire: how long it still lives; -1 for not at all.',
  },
  hmac: { argument: 'base64', isOptional: true, describe: 'The secret of the token.' },
} as const;

type Options = ParsedOptions<keyof typeof OPTIONS>;

/** `kafka-delegation-tokens.sh` */
export const delegationTokensTool = kafkaTool({
  about: 'Creates, renews, expires and prints delegation tokens',
  options: OPTIONS,
  async run(context, options) {
    const action = options.action(
      ['create', 'renew', 'expire', 'describe'],
      'Command must include exactly one action: --create, --renew, --expire or --describe',
    );
    options.require('bootstrap-server', 'command-config');
    if (action === 'create') options.require('max-life-time-period');
    if (action === 'renew') options.require('hmac', 'renew-time-period');
    if (action === 'expire') options.require('hmac', 'expiry-time-period');
    await withClient(context, connectionOf(options), async client => {
      const owners = principalsOf(options, 'owner-principal');
      if (action === 'create') {
        const renewers = principalsOf(options, 'renewer-principal');
        const lifetimeMs = periodOf(options, 'max-life-time-period');
        context.print(
          `Calling create token operation with renewers :${listText(renewers)} , max-life-time-period :${lifetimeMs}`,
        );
        const token = await createToken(client, renewers, lifetimeMs, owners[0]);
        context.print(`Created delegation token with tokenId : ${token.id}`);
        printTokens(context, [token]);
      } else if (action === 'describe') {
        context.print(
          owners.length === 0
            ? 'Calling describe token operation for current user.'
            : `Calling describe token operation for owners: ${listText(owners)}`,
        );
        const tokens = await describeTokens(client, owners);
        context.print(`Total number of tokens : ${tokens.length}`);
        printTokens(context, tokens);
      } else {
        const option = action === 'renew' ? 'renew-time-period' : 'expiry-time-period';
        const name = action === 'renew' ? option : 'expire-time-period';
        const hmac = options.value('hmac')!;
        const periodMs = periodOf(options, option);
        context.print(`Calling ${action} token operation with hmac :${hmac} , ${name} :${periodMs}`);
        const change = action === 'renew' ? renewToken : expireToken;
        const expires = await change(client, Buffer.from(hmac, 'base64'), periodMs);
        context.print(`Completed ${action} operation. New expiry date : ${minuteText(expires)}`);
      }
    });
    return 0;
  },
});

function periodOf(
  options: Options,
  name: 'max-life-time-period' | 'renew-time-period' | 'expiry-time-period',
): number {
  return options.integer(name, Number.MAX_SAFE_INTEGER) ?? -1;
}

function principalsOf(options: Options, name: 'owner-principal' | 'renewer-principal'): Principal[] {
  return options.values(name).map(text => {
    const [, principalType, principalName] = /^\s*([^:]+):(.+?)\s*$/s.exec(text) ?? [];
    if (principalName === undefined) {
      throw new ArgumentError(
        `expected a string in format principalType:principalName but got ${text.trim()}`,
      );
    }
    return { principalType: principalType!, principalName };
  });
}

function listText(principals: readonly Principal[]): string {
  return `[${principals.map(({ principalType, principalName }) => `${principalType}:${principalName}`).join(', ')}]`;
}

/** `2026-01-31T08:00`, in UTC. */
function minuteText(timestamp: Int64): string {
  return formatTime(Number(timestamp)).slice(0, 'yyyy-mm-ddThh:mm'.length);
}

const WIDTHS = [15, 30, 15, 15, 25, 15, 15, 15];

function printTokens(context: ToolContext, tokens: readonly DelegationToken[]): void {
  const rows = tokens.map(({ id, hmac, owner, requester, renewers, issued, expires, lastPossible }) => [
    ...[id, hmac.toString('base64'), owner, requester, `[${renewers.join(', ')}]`],
    ...[issued, expires, lastPossible].map(minuteText),
  ]);
  const head = ['TOKENID', 'HMAC', 'OWNER', 'REQUESTER', 'RENEWERS', 'ISSUEDATE', 'EXPIRYDATE', 'MAXDATE'];
  for (const row of [head, ...rows]) {
    printLines(context, ['', row.map((cell, column) => cell.padEnd(WIDTHS[column]!)).join(' ')]);
  }
}
