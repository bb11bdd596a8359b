import { createPrivateKey } from 'node:crypto';
import type { Assertion } from '../../config/login/oauth-config.ts';
import type { Runtime } from '../../runtime/runtime.ts';
import { readSmallFile } from './endpoint.ts';

interface Template {
  readonly header?: object;
  readonly payload?: object;
}

/** Returns this node's client assertion for a token endpoint (RFC 7523). It is read or signed anew for each request. */
export async function assertionOf(runtime: Runtime, assertion: Assertion): Promise<string> {
  if (assertion.kind === 'file') return readSmallFile(runtime, assertion.path).trim();
  const { algorithm, keyPath, passphrase, templatePath, claims, expiresInSeconds, notBeforeSeconds } =
    assertion;
  const key = createPrivateKey({
    key: readSmallFile(runtime, keyPath),
    ...(passphrase ? { passphrase } : {}),
  });
  const template = templatePath === undefined ? {} : parseTemplate(readSmallFile(runtime, templatePath));
  const seconds = Math.floor(runtime.clock.wallMs() / 1000);
  const payload = {
    ...Object.fromEntries(claims),
    ...template.payload,
    iat: seconds,
    exp: seconds + expiresInSeconds,
    nbf: seconds - notBeforeSeconds,
    ...(assertion.hasId ? { jti: runtime.random.bytes(16).toString('hex') } : {}),
  };
  // A node without assertions starts sooner without the modules of jose.
  const { CompactSign } = await import('jose');
  return new CompactSign(Buffer.from(JSON.stringify(payload)))
    .setProtectedHeader({ ...template.header, alg: algorithm, typ: 'JWT' })
    .sign(key);
}

function parseTemplate(text: string): Template {
  try {
    return JSON.parse(text) as Template;
  } catch {
    throw new Error(
      'the template of assertions is not JSON: {"header": {...}, "payload": {...}} is expected',
    );
  }
}
