import type { RequestFault } from '../../broker/server/network/request-router.ts';
import { ApiKeys } from '../../common/protocol/api-keys.ts';
import { Errors } from '../../common/protocol/errors.ts';
import type { ErrorName, FailNextOptions } from './cluster.ts';

interface Rule {
  readonly apiKey: number;
  readonly fault: RequestFault;
  readonly broker: number | undefined;
  left: number;
}

/** The rules of `failNext` and `loseNextAnswer`. Each strikes a number of requests. The oldest rule applies first. */
export class RequestFaults {
  private readonly rules: Rule[] = [];

  /** Throws `RangeError` for an API that the protocol does not have. */
  add(api: string | number, fault: RequestFault, { times = 1, broker }: FailNextOptions): void {
    this.rules.push({ apiKey: apiKeyOf(api), fault, broker, left: times });
  }

  /** Returns the fault if a rule applies to the request, and counts the request against that rule. */
  take(broker: number, apiKey: number): RequestFault | undefined {
    const at = this.rules.findIndex(
      rule => rule.apiKey === apiKey && (rule.broker === undefined || rule.broker === broker),
    );
    if (at < 0) return undefined;
    const rule = this.rules[at]!;
    if (--rule.left <= 0) this.rules.splice(at, 1);
    return rule.fault;
  }
}

/** `Produce`, `PRODUCE` and 0 are the same API. */
function apiKeyOf(api: string | number): number {
  const plain = (name: string): string => name.replaceAll('_', '').toLowerCase();
  for (const [name, key] of Object.entries(ApiKeys)) {
    if (key === api || (typeof api === 'string' && plain(name) === plain(api))) return key;
  }
  throw new RangeError(
    `there is no API '${api}' in Kafka's protocol; 'Produce' and 'JoinGroup' are such names`,
  );
}

/** Throws `RangeError` for an error that the protocol does not have. */
export function errorCodeNamed(code: ErrorName | number): number {
  const [, known] = Object.entries(Errors).find(entry => entry.includes(code as never)) ?? [];
  if (known !== undefined && known !== Errors.NONE) return known;
  throw new RangeError(`'${code}' is no error of Kafka's protocol; 'NOT_LEADER_OR_FOLLOWER' is one`);
}
