import type { ConnectionSecurity } from '../client/connection/connection-security.ts';
import type { HostAndPort } from '../client/connection/network-client.ts';
import type { Decoders } from '../decoding/decoders.ts';
import type { Runtime } from '../runtime/runtime.ts';
import type { WebListenOptions } from '../runtime/web-server.ts';

/** Writes a command that a user can paste into a shell. An option may be a flag (`true`), or have several values. */
export type WriteCommand = (
  command: string,
  operands: readonly (string | number | bigint)[],
  options?: Readonly<Record<string, string | readonly string[] | true | undefined>>,
) => string;

/** Everything that the operator decides. No request of a browser can change any of it. */
export interface ConsoleSettings {
  readonly runtime: Runtime;
  readonly listen: WebListenOptions;
  readonly bootstrap: readonly HostAndPort[];
  /** With `mechanisms`, each session replaces `sasl` by the login of its user. */
  readonly security: ConnectionSecurity;
  /** The SASL mechanisms by which users log in. Empty: a link with a token opens a session. */
  readonly mechanisms: readonly string[];
  readonly readOnly: boolean;
  readonly decoders: Decoders;
  readonly writeCommand: WriteCommand;
  /** Formats a size as the commands do. */
  bytesText(bytes: number): string;
  /** Shows the operator a link that a browser has asked for. */
  showLink(link: string): void;
  /** Reports a defect of the program. */
  reportError(error: unknown): void;
}
