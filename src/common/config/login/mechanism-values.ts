import type { HttpProxies } from '../http-proxies.ts';
import type { BrokerKeyName, TextKeyName } from '../keys/broker-keys.ts';

/** The values of one mechanism at one listener, or those in a client's file. */
export interface MechanismValues {
  /** `null` for none. */
  text(key: TextKeyName): string | null;
  /** The value of a key of tokens, unless it is a default, or a general value that another listener reads. */
  ownText?(key: TextKeyName): string | undefined;
  /** Whether any listener of the node names Strimzi's handler. */
  readonly hasStrimziListener?: boolean;
  /** The proxies for requests to an identity provider. */
  readonly proxies?: HttpProxies | undefined;
  /** The options of the JAAS entry. */
  readonly options: ReadonlyMap<string, string>;
  /** Whether the JAAS entry was set in the running cluster, and not in the node's files. */
  readonly isEntryDynamic?: boolean;
  /** A variable of the node's environment; `undefined` if it is not set. */
  variable?(name: string): string | undefined;
  absolutePath(path: string): string;
}

/** A problem with the value of a key. */
export interface KeyProblem {
  readonly key: BrokerKeyName;
  readonly problem: string;
}
