import { generateKeyPairSync, type KeyObject, randomUUID } from 'node:crypto';
import { createServer, type IncomingMessage, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { CompactSign } from 'jose';

/** What a token says beside what every good one does. `undefined` takes a claim out. */
export type TokenClaims = Record<string, unknown>;

interface SigningKey {
  readonly id: string;
  readonly algorithm: string;
  readonly privateKey: KeyObject;
  readonly publicKey: KeyObject;
}

export const AUDIENCE = 'kafka';
export const ISSUER = 'https://issuer.example';
const LIFETIME_SECONDS = 300;

/** An identity provider for tests: it signs tokens, and serves its keys and tokens on loopback if it is asked to. */
export class TokenIssuer {
  readonly clientSecret = 'a secret: with / signs';
  /** Requests that came, by path. */
  readonly asked: string[] = [];
  /** Seconds that the tokens of the server are valid. */
  lifetimeSeconds = LIFETIME_SECONDS;
  /** Answers in place of the proper ones, for as long as it is set. */
  broken: ((request: IncomingMessage) => { status: number; body: string } | 'silence') | undefined;
  private keys: SigningKey[] = [];
  private server: Server | undefined;
  private readonly nowMs: () => number;

  constructor(nowMs: () => number = Date.now) {
    this.nowMs = nowMs;
    this.rotate();
  }

  /** Signs with a new key from now on; the old ones are forgotten. */
  rotate(algorithm = 'ES256'): void {
    const { privateKey, publicKey } =
      algorithm === 'ES256'
        ? generateKeyPairSync('ec', { namedCurve: 'P-256' })
        : generateKeyPairSync('rsa', { modulusLength: 2048 });
    this.keys = [{ id: randomUUID(), algorithm, privateKey, publicKey }];
  }

  /** The keys as the server gives them. */
  keySet(): string {
    const keys = this.keys.map(({ id, algorithm, publicKey }) => {
      return { ...publicKey.export({ format: 'jwk' }), kid: id, alg: algorithm, use: 'sig' };
    });
    return JSON.stringify({ keys });
  }

  /** A token for `user`. */
  async token(user: string, claims: TokenClaims = {}, header: TokenClaims = {}): Promise<string> {
    const seconds = Math.floor(this.nowMs() / 1000);
    const times = { iat: seconds, exp: seconds + this.lifetimeSeconds };
    const payload = JSON.stringify({ sub: user, iss: ISSUER, aud: AUDIENCE, ...times, ...claims });
    const { id, algorithm, privateKey } = this.keys[0]!;
    return new CompactSign(Buffer.from(payload))
      .setProtectedHeader({ alg: algorithm, kid: id, ...header })
      .sign(privateKey);
  }

  /** Serves `/keys` and `/token` on loopback, and gives the address. */
  async listen(): Promise<string> {
    const server = createServer((request, response) => {
      this.asked.push(request.url!);
      const broken = this.broken?.(request);
      if (broken === 'silence') return;
      const answer = broken === undefined ? this.answer(request) : Promise.resolve(broken);
      answer.then(({ status, body }) => response.writeHead(status).end(body));
    });
    this.server = server;
    await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve));
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  }

  close(): void {
    this.server?.closeAllConnections();
    this.server?.close();
  }

  private async answer(request: IncomingMessage): Promise<{ status: number; body: string }> {
    if (request.url === '/keys') return { status: 200, body: this.keySet() };
    const chunks: Buffer[] = [];
    for await (const chunk of request) chunks.push(chunk as Buffer);
    const form = new URLSearchParams(Buffer.concat(chunks).toString());
    const credentials = Buffer.from(
      (request.headers.authorization ?? '').replace('Basic ', ''),
      'base64',
    ).toString();
    const user = credentials.slice(0, credentials.indexOf(':'));
    const isRight =
      form.get('grant_type') === 'client_credentials' && credentials.endsWith(`:${this.clientSecret}`);
    if (request.url !== '/token' || !isRight) {
      return { status: 401, body: '{"error":"invalid_client","error_description":"wrong secret"}' };
    }
    const token = await this.token(user, { scope: form.get('scope') ?? undefined });
    const body = { access_token: token, token_type: 'Bearer', expires_in: this.lifetimeSeconds };
    return { status: 200, body: JSON.stringify(body) };
  }
}
