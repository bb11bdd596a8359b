import * as http from 'node:http';
import * as https from 'node:https';
import { createInterface } from 'node:readline';
import { buffer } from 'node:stream/consumers';
import type { Problem, Routes } from '../../../src/programs/console/api.ts';

type With<Key extends string> = {
  [Name in keyof Routes]: Routes[Name] extends Record<Key, unknown> ? Name : never;
}[keyof Routes];

export interface HttpResult {
  readonly status: number;
  readonly headers: http.IncomingHttpHeaders;
  readonly body: Buffer;
}

/** Uses the console's API as a script does, and keeps the cookie of its session. */
export class ConsoleClient {
  readonly url: string;
  cookie: string | undefined;
  private readonly ca: string | undefined;
  /** The sub-path of the link, or ''. */
  private readonly basePath: string;

  /** `link` may have a token, which {@link ConsoleClient.open} uses. `ca` is the authority for HTTPS. */
  constructor(link: string, ca?: string) {
    this.url = new URL(link).origin;
    this.ca = ca;
    this.basePath = new URL(link).pathname.replace(/\/$/, '');
  }

  /** Opens a session with the token of a link. */
  static async open(link: string): Promise<ConsoleClient> {
    const client = new ConsoleClient(link);
    await client.call('POST /api/login', { token: link.split('#token=')[1]! });
    return client;
  }

  /** Resolves when the headers of the response have come. */
  start(
    method: string,
    target: string,
    headers: Readonly<Record<string, string>> = {},
    body?: string,
  ): Promise<http.IncomingMessage> {
    const { protocol, hostname, port } = new URL(this.url);
    const cookie = this.cookie === undefined ? {} : { cookie: this.cookie };
    const options = {
      hostname,
      port,
      method,
      path: this.basePath + target,
      headers: { ...cookie, ...headers },
      agent: false,
    };
    return new Promise((resolve, reject) => {
      const request =
        protocol === 'https:'
          ? https.request({ ...options, ca: this.ca, servername: 'localhost' }, resolve)
          : http.request(options, resolve);
      request.on('error', reject).end(body);
    });
  }

  async raw(...args: Parameters<ConsoleClient['start']>): Promise<HttpResult> {
    return await this.finish(await this.start(...args));
  }

  /** Sends any value to a route, and takes any status. */
  async send(
    route: string,
    request: unknown,
    headers: Readonly<Record<string, string>> = {},
  ): Promise<HttpResult> {
    return await this.finish(await this.startRoute(route, request, headers));
  }

  /** Rejects unless the status is 200. */
  async call<Name extends With<'response'>>(
    route: Name,
    request: Routes[Name]['request'],
  ): Promise<Routes[Name]['response']> {
    return JSON.parse((await this.download(route, request)).toString());
  }

  /** The body of any route. Rejects unless the status is 200. */
  async download<Name extends keyof Routes>(route: Name, request: Routes[Name]['request']): Promise<Buffer> {
    const { status, body } = await this.send(route, request);
    if (status !== 200) throw new Error(`${route}: ${status} ${body}`);
    return body;
  }

  /** The problem of a request that must fail. */
  async problem(route: string, request: unknown): Promise<Problem & { status: number }> {
    const { status, body } = await this.send(route, request);
    if (status === 200) throw new Error(`${route} has not failed: ${body}`);
    return { status, ...JSON.parse(body.toString()).error };
  }

  /** The lines of a stream as they come. Leaving the loop closes the connection. */
  async *lines<Name extends With<'lines'>>(
    route: Name,
    request: Routes[Name]['request'],
  ): AsyncGenerator<Routes[Name]['lines']> {
    const response = await this.startRoute(route, request, {});
    if (response.statusCode !== 200)
      throw new Error(`${route}: ${response.statusCode} ${await buffer(response)}`);
    const lines = createInterface({ input: response }).on('error', () => {});
    try {
      for await (const line of lines) yield JSON.parse(line);
    } finally {
      response.destroy();
    }
  }

  private startRoute(route: string, request: unknown, headers: Readonly<Record<string, string>>) {
    const [method, path] = route.split(' ') as [string, string];
    return method === 'GET'
      ? this.start(method, `${path}?${new URLSearchParams(request as Record<string, string>)}`, headers)
      : this.start(method, path, { 'content-type': 'application/json', ...headers }, JSON.stringify(request));
  }

  private async finish(response: http.IncomingMessage): Promise<HttpResult> {
    this.cookie = response.headers['set-cookie']?.[0]?.split(';')[0] ?? this.cookie;
    return { status: response.statusCode!, headers: response.headers, body: await buffer(response) };
  }
}
