import type { ServerSocket, TlsSettings } from './runtime.ts';

export interface WebRequest {
  readonly method: string;
  /** The path with its query, as the client has sent it. */
  readonly target: string;
  readonly remoteAddress: string;
  /** Aborted when the response has ended or the connection has closed. */
  readonly signal: AbortSignal;
  /** The value of a header. The name is in lower case. */
  header(name: string): string | undefined;
  /** Reads the body. Resolves to `undefined` if it is larger than `maxBytes`, or was broken off. */
  body(maxBytes: number): Promise<Buffer | undefined>;
}

export interface WebResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  /**
   * All bytes, or parts that are pulled as the client reads them. If the parts throw, the connection is broken off, so
   * that the client cannot take the body for complete.
   */
  readonly body: string | Buffer | AsyncIterable<string>;
}

export interface WebListenOptions {
  readonly host: string;
  readonly port: number;
  /** Left out for plain HTTP. */
  readonly tls?: TlsSettings | undefined;
}

/** Serves HTTP/1.1 to browsers, with limits on connections, headers and time. */
export interface WebServer {
  /** Rejects with the error of the network. */
  listen(
    options: WebListenOptions,
    answer: (request: WebRequest) => Promise<WebResponse>,
  ): Promise<ServerSocket>;
}
