import { canonicalPeer } from '../../../common/base/text/ip-address.ts';
import { isLoopback } from '../../../common/config/listeners.ts';
import type { IncomingRequest } from '../../../common/runtime/runtime.ts';
import { equalTexts } from '../../../common/security/sasl/plain.ts';

/** The labels whose values no client chooses. A new label is hidden until it is listed here. */
const PLAIN_LABELS = 'listener|networkProcessor|request|quantile|error|version';
const NAMING_SAMPLES = new RegExp(`^\\w+\\{(?!(?:(?:${PLAIN_LABELS})="[^"]*",?)*\\} )[^\\n]*\\n`, 'gm');

/** How much of `/metrics` a request may read. A wrong password is refused on the node's own machine too. */
export function metricsAccessOf(
  request: Pick<IncomingRequest, 'remoteAddress' | 'header'>,
  password: string | undefined,
): 'all' | 'nameless' | 'none' {
  if (password === undefined) return 'all';
  const authorization = request.header('authorization');
  if (authorization === undefined)
    return isLoopback(canonicalPeer(request.remoteAddress)) ? 'nameless' : 'none';
  const login = Buffer.from(/^Basic +(\S+)$/i.exec(authorization)?.[1] ?? '', 'base64').toString();
  return equalTexts(password, login.slice(login.indexOf(':') + 1)) ? 'all' : 'none';
}

/** Removes the samples that may name a topic, a group or a client from whole lines of a page. */
export function withoutNames(lines: string): string {
  return lines.replace(NAMING_SAMPLES, '');
}
