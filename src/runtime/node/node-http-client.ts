import * as http from 'node:http';
import * as https from 'node:https';
import { checkServerIdentity } from 'node:tls';
import type { HttpAnswer, HttpClient, HttpRequest, TlsSettings } from '../runtime.ts';
import { contextOptions } from './node-tls.ts';

/** HTTP over `node:http` and `node:https`, with a connection for each request. */
export class NodeHttpClient implements HttpClient {
  async ask({ url, method, headers, body, timeoutMs, maxBytes, tls }: HttpRequest): Promise<HttpAnswer> {
    const signal = AbortSignal.timeout(timeoutMs);
    try {
      return await new Promise((resolve, reject) => {
        const options = { method, headers, signal, agent: false } as const;
        const onAnswer = (answer: http.IncomingMessage): void => {
          readBody(answer, maxBytes).then(
            bytes =>
              resolve({ status: answer.statusCode ?? 0, location: answer.headers.location, body: bytes }),
            (error: unknown) => {
              request.destroy();
              reject(error);
            },
          );
        };
        const request = url.startsWith('https:')
          ? https.request(url, { ...options, ...tlsOptions(tls) }, onAnswer)
          : http.request(url, options, onAnswer);
        request.on('error', reject);
        request.end(body);
      });
    } catch (error) {
      // Node says only that it was aborted.
      if (signal.aborted) throw new Error(`ETIMEDOUT: no whole answer within ${timeoutMs} ms`);
      throw error;
    }
  }
}

async function readBody(answer: http.IncomingMessage, maxBytes: number): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of answer as AsyncIterable<Buffer>) {
    size += chunk.length;
    if (size > maxBytes) throw new Error(`the answer has more than ${maxBytes} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

function tlsOptions(tls: TlsSettings | undefined): https.RequestOptions {
  if (tls === undefined) return {};
  return {
    ...contextOptions(tls),
    checkServerIdentity: (host, certificate) =>
      tls.checksServerName ? checkServerIdentity(host, certificate) : undefined,
  };
}
