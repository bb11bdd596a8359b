import { MemoryLogger, silentLogger } from '../../../src/common/base/logger.ts';
import { ClusterClient } from '../../../src/common/client/cluster/cluster-client.ts';
import { parseBootstrapServers } from '../../../src/common/client/connection/bootstrap-servers.ts';
import type { HostAndPort } from '../../../src/common/client/connection/network-client.ts';
import { RecordProducer } from '../../../src/common/client/producer/record-producer.ts';
import { NodeRuntime } from '../../../src/common/runtime/node/node-runtime.ts';
import type { TopicRecord } from '../../../src/common/schemas/topic/topic-records.ts';
import { RegistryServer } from '../../../src/programs/registry/registry-server.ts';
import type { RegistrySettings } from '../../../src/programs/registry/registry-settings.ts';

export interface RegistryAnswer {
  readonly status: number;
  readonly contentType: string | null;
  readonly text: string;
  // biome-ignore lint/suspicious/noExplicitAny: each path has another answer
  readonly json: any;
}

export function addressesOf(bootstrap: string): readonly HostAndPort[] {
  const addresses = parseBootstrapServers(bootstrap);
  if (!addresses.ok) throw new Error(addresses.problem);
  return addresses.value;
}

/** Sends one request to the registry at `url`. A `body` that is no string is sent as JSON. */
export async function askRegistry(
  url: string,
  method: string,
  path: string,
  body?: unknown,
  headers: Record<string, string> = {},
): Promise<RegistryAnswer> {
  const response = await fetch(url + path, {
    method,
    headers: { 'content-type': 'application/vnd.schemaregistry.v1+json', ...headers },
    body: typeof body === 'string' || body === undefined ? (body ?? null) : JSON.stringify(body),
  });
  const text = await response.text();
  return {
    status: response.status,
    contentType: response.headers.get('content-type'),
    text,
    get json() {
      return JSON.parse(text);
    },
  };
}

/** An Avro record of this name, with optional fields of these names. */
export function recordSchema(name: string, ...fields: string[]): string {
  const optional = fields.map(each => ({ name: each, type: 'string', default: '' }));
  return JSON.stringify({ type: 'record', name, fields: optional });
}

/** A registry in this process, at a free port. */
export class TestRegistry {
  readonly server: RegistryServer;
  readonly logger: MemoryLogger;

  private constructor(server: RegistryServer, logger: MemoryLogger) {
    this.server = server;
    this.logger = logger;
  }

  /** Resolves when it listens. `bootstrap` is `host:port`, with commas between. */
  static async listen(bootstrap: string, settings: Partial<RegistrySettings> = {}): Promise<TestRegistry> {
    const logger = new MemoryLogger();
    const server = await RegistryServer.start({
      runtime: new NodeRuntime(),
      logger,
      listen: { host: '127.0.0.1', port: 0 },
      bootstrap: addressesOf(bootstrap),
      security: {},
      mechanisms: [],
      ...settings,
    });
    return new TestRegistry(server, logger);
  }

  /** Resolves when it has read its topic. */
  static async start(bootstrap: string, settings: Partial<RegistrySettings> = {}): Promise<TestRegistry> {
    const registry = await TestRegistry.listen(bootstrap, settings);
    await registry.server.loaded.catch(async error => {
      await registry.close();
      throw error;
    });
    return registry;
  }

  get url(): string {
    return this.server.url;
  }

  ask(
    method: string,
    path: string,
    body?: unknown,
    headers?: Record<string, string>,
  ): Promise<RegistryAnswer> {
    return askRegistry(this.url, method, path, body, headers);
  }

  /** Resolves to the JSON of an answer that must be a success. */
  async succeed(method: string, path: string, body?: unknown): Promise<RegistryAnswer['json']> {
    const answer = await this.ask(method, path, body);
    if (answer.status !== 200) throw new Error(`${method} ${path}: ${answer.text}`);
    return answer.json;
  }

  /** Resolves to the id. */
  async register(subject: string, schema: string, more: object = {}): Promise<number> {
    return (
      await this.succeed('POST', `/subjects/${encodeURIComponent(subject)}/versions`, { schema, ...more })
    ).id;
  }

  /** Rejects if a request has met a defect. */
  async close(): Promise<void> {
    await this.server.close();
    const defect = this.logger.entries.find(({ fields }) => fields['error'] !== undefined);
    if (defect !== undefined) throw defect.fields['error'];
  }
}

export function clientOf(bootstrap: string): ClusterClient {
  return new ClusterClient(new NodeRuntime(), silentLogger, addressesOf(bootstrap));
}

/** Writes records as another registry would. */
export async function writeRecords(
  client: ClusterClient,
  topic: string,
  records: readonly TopicRecord[],
): Promise<void> {
  await new RecordProducer(client, topic).send(
    records.map(({ key, value }) => ({
      key: Buffer.from(key),
      value: value === null ? null : Buffer.from(value),
      timestamp: Date.now(),
    })),
  );
}
