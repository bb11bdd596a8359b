import type { KerberosService } from '../../config/login/kerberos-config.ts';
import {
  type AcceptedTicket,
  type Kerberos,
  KerberosError,
  type KeytabKey,
  type SecurityContext,
} from '../../runtime/kerberos.ts';
import type { Runtime } from '../../runtime/runtime.ts';
import { type SaslClient, SaslError, type SaslServer } from '../sasl/sasl-mechanism.ts';
import { DerTag, DerValue } from '../../base/bytes/der.ts';

/*
 * The SASL mechanism GSSAPI (RFC 4752), without a security layer.
 *
 *  client                                     server
 *  its ticket                            ──►
 *                                        ◄──  its proof, only if the client asks for it
 *  no bytes, only after a proof          ──►
 *                                        ◄──  wrapped: the layers that it offers
 *  wrapped: its choice, perhaps a name   ──►
 *                                        ◄──  no bytes
 */

/** The first byte of a client's first message. No request of Kafka's protocol begins with it. */
export const TICKET_TAG = 0x60;

const NO_LAYER_BIT = 1;
/** An offer or a choice: the bits of the layers, and the size limit of a wrapped message in three bytes. */
const NO_LAYER = Buffer.from([NO_LAYER_BIT, 0, 0, 0]);

/** The runtime's Kerberos library. Rejects with {@link KerberosError}. */
export async function kerberosOf(runtime: Runtime, configFile: string | undefined): Promise<Kerberos> {
  if (runtime.loadKerberos === undefined)
    throw new KerberosError('no-library', 'this runtime has no Kerberos');
  return await runtime.loadKerberos(configFile);
}

/** Checks a client's first message. As in Java, the newest key is tried if the keytab lacks the key version. */
export function acceptTicket(kerberos: Kerberos, key: KeytabKey, token: Buffer): AcceptedTicket {
  try {
    return kerberos.accept(key, token);
  } catch (error) {
    if (!isOfKey(error)) throw error;
    try {
      return kerberos.accept(key, withoutKeyVersion(token));
    } catch (second) {
      throw second instanceof KerberosError && !isOfKey(second) ? second : error;
    }
  }
}

function isOfKey(error: unknown): boolean {
  return (
    error instanceof KerberosError && ['key-version', 'wrong-key', 'wrong-service'].includes(error.failure)
  );
}

/** The position of a ticket's key version in a first message: AP-REQ, ticket, enc-part, kvno (RFC 4120, 5.5.1). */
const KEY_VERSION_PATH = [2, 0, 3, 0, 0, 3, 0, 1, 0];

/** Sets the key version to 0, which selects the newest key. The version is only a hint: no checksum covers it. */
function withoutKeyVersion(token: Buffer): Buffer {
  const copy = Buffer.from(token);
  let value = DerValue.parse(copy);
  for (const index of KEY_VERSION_PATH) {
    // A stranger chooses the number of children, so the later ones are not parsed.
    let rest = value.content;
    for (let at = 0; at < index; at++) rest = rest.subarray(DerValue.parse(rest).encoded.length);
    value = DerValue.parse(rest);
  }
  value.expect(DerTag.INTEGER).content.fill(0);
  return copy;
}

/** As in Apache Kafka, the user comes from the ticket alone, and a session outlives its ticket. */
export class GssapiServer implements SaslServer {
  userName: string | undefined;
  private readonly runtime: Runtime;
  private readonly service: KerberosService | { readonly problem: string };
  private accepted: { readonly principal: string; readonly context: SecurityContext } | undefined;
  private hasOffered = false;

  constructor(runtime: Runtime, service: KerberosService | { readonly problem: string }) {
    this.runtime = runtime;
    this.service = service;
  }

  async evaluateResponse(response: Buffer): Promise<Buffer> {
    const { service } = this;
    if ('problem' in service) throw new SaslError(`a setting of Kerberos ${service.problem}`);
    const message = Buffer.from(response);
    try {
      return this.answer(await kerberosOf(this.runtime, service.configFile), service, message);
    } catch (error) {
      if (!(error instanceof KerberosError)) throw error;
      if (this.accepted !== undefined) throw new SaslError(`the last message is corrupt: ${error.message}`);
      throw ticketRefusal(error, service.key.principal);
    }
  }

  private answer(kerberos: Kerberos, { key, rules, rulesText }: KerberosService, message: Buffer): Buffer {
    if (this.accepted === undefined) {
      if (message[0] !== TICKET_TAG) throw new SaslError('the first message is not a Kerberos ticket');
      const { client, proof, context } = acceptTicket(kerberos, key, message);
      this.accepted = { principal: client, context };
      if (proof.length > 0) return proof;
    }
    const { principal, context } = this.accepted;
    if (!this.hasOffered) {
      this.hasOffered = true;
      return context.wrap(NO_LAYER);
    }
    if (!hasNoLayerBit(context.unwrap(message))) {
      throw new SaslError('the client asks for a security layer of SASL, which listeners do not have');
    }
    const user = rules.userOf(principal, kerberos.defaultRealm);
    if (!user.ok) {
      const lack = `sasl.kerberos.principal.to.local.rules gives ${principal} no user name`;
      throw new SaslError(
        `${lack}: ${user.problem}. The rules are ${rulesText}, and the default realm is '${kerberos.defaultRealm}'`,
        `Authentication failed: ${lack}`,
      );
    }
    this.userName = user.value;
    return Buffer.alloc(0);
  }
}

/** Why a listener with `principal` refuses a ticket, and what helps; `undefined` if only the library's words say it. */
export function ticketProblem({ failure, message }: KerberosError, principal: string): string | undefined {
  switch (failure) {
    case 'wrong-service':
      return (
        `the ticket is not for ${principal}, the principal of the listener. Clients must connect by the host in that ` +
        'name, and have its first part in sasl.kerberos.service.name'
      );
    case 'key-version':
      return (
        `the ticket has ${/kvno (\d+)/.exec(message)?.[0].replace('kvno', 'key version') ?? 'a key version'} of ` +
        `${principal}, which the broker's keytab lacks. Put the newest key into the keytab, or get a new ticket`
      );
    case 'wrong-key':
      return `the key of ${principal} in the broker's keytab does not open the ticket. Put the KDC's key into the keytab`;
    case 'expired':
      return "the ticket has expired by the broker's clock. Get a new ticket, or correct that clock";
    case 'not-yet-valid':
      return "the ticket is not valid yet: the broker's clock is behind that of the KDC. Correct the clocks (NTP)";
    case 'clock':
      return "the broker's clock differs from the client's or the KDC's by more than krb5.conf allows. Correct the clocks (NTP)";
    default:
      return undefined;
  }
}

/** Clients give up for good on an answer that refuses them. After a closed connection they try again. */
function ticketRefusal(error: KerberosError, principal: string): SaslError {
  const problem = ticketProblem(error, principal);
  const message = problem === undefined ? error.message : `${problem} (${error.message})`;
  const refusal = new SaslError(message, problem && `Authentication failed: ${problem}`);
  refusal.closesSilently = error.failure === 'replay' || error.failure === 'not-yet-valid';
  return refusal;
}

export class GssapiClient implements SaslClient {
  private readonly token: Buffer;
  private readonly context: SecurityContext;
  private hasChosen = false;

  constructor(token: Buffer, context: SecurityContext) {
    this.token = token;
    this.context = context;
  }

  initialResponse(): Buffer {
    return this.token;
  }

  evaluateChallenge(challenge: Buffer): Buffer | undefined {
    if (this.hasChosen) return undefined;
    this.hasChosen = true;
    try {
      if (hasNoLayerBit(this.context.unwrap(challenge))) return this.context.wrap(NO_LAYER);
    } catch (error) {
      if (!(error instanceof KerberosError)) throw error;
      throw new SaslError(`the server does not prove that it has the key of its principal: ${error.message}`);
    }
    throw new SaslError('the server demands a security layer of SASL, which this client does not have');
  }
}

function hasNoLayerBit(layers: Buffer): boolean {
  return layers.length >= NO_LAYER.length && (layers[0]! & NO_LAYER_BIT) !== 0;
}
