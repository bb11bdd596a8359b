import { SaslError } from './sasl-mechanism.ts';

/*
 * The messages of SCRAM (RFC 5802, section 7). Like Kafka, we skip extensions, except one in the client's first
 * message: tokenauth=true says that the user is the id of a delegation token. Channel binding is not offered.
 *
 *   client first   n,[a=authzid],n=user,r=nonce[,extensions]
 *   server first   r=nonce + server's nonce,s=salt,i=iterations
 *   client final   c=channel binding,r=nonce + server's nonce[,extensions],p=proof
 *   server final   v=signature, or e=error
 */

/** The extension in the client's first message when it logs in with a delegation token. */
export const TOKEN_EXTENSION = 'tokenauth=true';

export interface ClientFirstMessage {
  /** Empty for none. */
  readonly authorizationId: string;
  readonly user: string;
  readonly nonce: string;
  /** Whether `user` is the id of a delegation token. */
  readonly isToken: boolean;
  /** The message without its GS2 header. Both sides sign it. */
  readonly bare: string;
}

export interface ServerFirstMessage {
  readonly nonce: string;
  readonly salt: Buffer;
  readonly iterations: number;
}

export interface ClientFinalMessage {
  readonly nonce: string;
  readonly proof: Buffer;
  readonly withoutProof: string;
}

/** Throws {@link SaslError}, as all parsers of this file. */
export function parseClientFirst(message: Buffer): ClientFirstMessage {
  const text = message.toString('utf8');
  const [flag, authorization, ...rest] = text.split(',');
  if (flag !== 'n' || authorization === undefined) throw malformed('first message of the client');
  const authorizationId =
    authorization === '' ? '' : userOf(attributeOf(authorization, 'a', 'first message of the client'));
  // RFC 5802 reserves m= for extensions that must be understood; Kafka skips them too.
  const attributes = rest[0]?.startsWith('m=') ? rest.slice(1) : rest;
  const user = userOf(attributeOf(attributes[0], 'n', 'first message of the client'));
  const nonce = nonceOf(attributes[1], 'first message of the client');
  const isToken = attributes.slice(2).some(each => each.toLowerCase() === TOKEN_EXTENSION);
  return { authorizationId, user, nonce, isToken, bare: rest.join(',') };
}

export function parseServerFirst(message: Buffer): ServerFirstMessage {
  const what = 'first message of the server';
  const attributes = message.toString('utf8').split(',');
  const nonce = nonceOf(attributes[0], what);
  const salt = bytesOf(attributeOf(attributes[1], 's', what), what);
  const iterations = attributeOf(attributes[2], 'i', what);
  if (!/^[1-9][0-9]{0,8}$/.test(iterations)) throw malformed(what);
  return { nonce, salt, iterations: Number(iterations) };
}

export function parseClientFinal(message: Buffer): ClientFinalMessage {
  const what = 'final message of the client';
  const text = message.toString('utf8');
  const attributes = text.split(',');
  bytesOf(attributeOf(attributes[0], 'c', what), what);
  const nonce = nonceOf(attributes[1], what);
  const last = attributes.length < 3 ? undefined : attributes.at(-1);
  const proof = bytesOf(attributeOf(last, 'p', what), what);
  return { nonce, proof, withoutProof: attributes.slice(0, -1).join(',') };
}

/** The signature of the server. */
export function parseServerFinal(message: Buffer): Buffer {
  const what = 'final message of the server';
  const [first] = message.toString('utf8').split(',');
  if (first?.startsWith('e=')) throw new SaslError(`the server refuses the login: ${first.slice(2)}`);
  return bytesOf(attributeOf(first, 'v', what), what);
}

/** Escapes a user name for a SCRAM message. */
export function saslName(user: string): string {
  return user.replaceAll('=', '=3D').replaceAll(',', '=2C');
}

function userOf(name: string): string {
  // Kafka takes ASCII only: without SASLprep two spellings of a letter would be two users.
  if (!/^(?:[^=]|=2C|=3D)+$/.test(name) || !isAscii(name)) throw malformed('name of the user');
  return name.replaceAll('=2C', ',').replaceAll('=3D', '=');
}

function nonceOf(attribute: string | undefined, what: string): string {
  const nonce = attributeOf(attribute, 'r', what);
  if (!/^[!-~]+$/.test(nonce)) throw malformed(what);
  return nonce;
}

function attributeOf(attribute: string | undefined, name: string, what: string): string {
  if (attribute === undefined || !attribute.startsWith(`${name}=`)) throw malformed(what);
  return attribute.slice(2);
}

function bytesOf(text: string, what: string): Buffer {
  if (text.length % 4 !== 0 || !/^[a-zA-Z0-9/+]*={0,2}$/.test(text)) throw malformed(what);
  return Buffer.from(text, 'base64');
}

function isAscii(text: string): boolean {
  for (let index = 0; index < text.length; index++) {
    const code = text.charCodeAt(index);
    if (code === 0 || code > 127) return false;
  }
  return true;
}

/** The text of a message stays out of the log: it may hold a password that was sent by the wrong mechanism. */
function malformed(what: string): SaslError {
  return new SaslError(`the SCRAM ${what} is malformed`);
}
