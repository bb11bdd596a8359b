import type { ConnectionSecurity } from '../../common/client/connection/connection-security.ts';
import type { HostAndPort } from '../../common/client/connection/network-client.ts';
import type { Decoders } from '../decoding/decoders.ts';
import type { HttpAddress, Runtime } from '../../common/runtime/runtime.ts';
import type { PublicUrl, TrustedProxies } from './reverse-proxy.ts';
import type { IdentityProvider } from './sign-on/identity-provider.ts';

/** The mechanisms that take a user and a password. The first is the default. */
export const PASSWORD_MECHANISMS: readonly string[] = ['SCRAM-SHA-512', 'SCRAM-SHA-256', 'PLAIN'];

/** The mechanism of single sign-on. */
export const TOKEN_MECHANISM = 'OAUTHBEARER';

/** Everything that the operator decides. No request of a browser can change any of it. */
export interface ConsoleSettings {
  readonly runtime: Runtime;
  readonly listen: HttpAddress;
  /** Left out if browsers connect to `listen` itself. */
  readonly publicUrl?: PublicUrl | undefined;
  /** Default: none. */
  readonly proxies?: TrustedProxies;
  readonly bootstrap: readonly HostAndPort[];
  /** With `mechanisms`, each session replaces `sasl` by the login of its user. */
  readonly security: ConnectionSecurity;
  /** The SASL mechanisms by which users log in. Empty: a link with a token opens a session. */
  readonly mechanisms: readonly string[];
  /** Set for single sign-on. `mechanisms` then has only {@link TOKEN_MECHANISM}. */
  readonly provider?: IdentityProvider | undefined;
  /** With `mechanisms`: a login that serves only to read the topic `_schemas`. */
  readonly ownLogin?: ConnectionSecurity | undefined;
  readonly readOnly: boolean;
  readonly decoders: Decoders;
  /** The file of client settings that the shown commands name, unless users log in. */
  readonly commandConfig?: string | undefined;
  /** Prints a link that a browser has asked for. `undefined` under `createCluster`, which prints nothing. */
  readonly showLink: ((link: string) => void) | undefined;
  /** Reports a defect of the program. */
  reportError(error: unknown): void;
}
