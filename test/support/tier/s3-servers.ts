import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { AwsClient } from 'aws4fetch';
import { freePorts } from '../processes/free-ports.ts';
import { preparedFolder } from '../downloads/prepared-folder.ts';
import { toolsDirectory } from '../checkout/project.ts';
import { runCommand } from '../processes/run-command.ts';
import { s3Properties, TEST_BUCKET, TEST_KEY_ID, TEST_SECRET } from './s3-properties.ts';
import { type ServerCommand, ServerProcess } from '../processes/server-process.ts';

export type S3ServerKind = 'seaweedfs' | 'rclone';

const VERSIONS = { seaweedfs: '4.18', rclone: '1.73.3' } as const;
/** An access key of SeaweedFS that may read and list, and nothing else. Its secret is {@link TEST_SECRET}. */
export const READER_KEY_ID = 'reader-key';

/** A real S3 server on 127.0.0.1 with an empty bucket. */
export class S3Server extends ServerProcess {
  readonly endpoint: string;
  private readonly launch: ServerCommand;
  private readonly ports: readonly number[];
  private readonly client = new AwsClient({
    accessKeyId: TEST_KEY_ID,
    secretAccessKey: TEST_SECRET,
    service: 's3',
    region: 'us-east-1',
    retries: 0,
  });

  private constructor(kind: S3ServerKind, folder: string, launch: ServerCommand, ports: readonly number[]) {
    super(kind, join(folder, `${kind}.log`));
    this.endpoint = `http://127.0.0.1:${ports[0]}`;
    this.launch = launch;
    this.ports = ports;
  }

  /** Installs the server if need be, and starts it with its files in `folder`. End it with `dispose()`. */
  static async start(kind: S3ServerKind, folder: string): Promise<S3Server> {
    const programs = await install(kind);
    const ports = await freePorts(kind === 'rclone' ? 1 : 8);
    mkdirSync(join(folder, 'data'), { recursive: true });
    const launch = (kind === 'rclone' ? rclone : seaweedfs)(programs, folder, ports);
    const server = new S3Server(kind, folder, launch, ports);
    await server.start();
    return server;
  }

  get properties(): Record<string, string> {
    return s3Properties(this.endpoint);
  }

  /** Sends a signed request to a path below the bucket, without the code under test. */
  request(method: string, path: string, body?: string): Promise<Response> {
    return this.client.fetch(`${this.endpoint}/${TEST_BUCKET}${path}`, {
      method,
      ...(body === undefined ? {} : { body }),
    });
  }

  override async dispose(): Promise<void> {
    await this.kill();
    // SeaweedFS leaves sockets that are named by their ports.
    const isOurs = (name: string): boolean => this.ports.some(port => name.endsWith(`-${port}.sock`));
    for (const name of readdirSync(tmpdir())) {
      if (name.startsWith('seaweedfs-') && isOurs(name)) rmSync(join(tmpdir(), name), { force: true });
    }
  }

  protected command(): ServerCommand {
    return this.launch;
  }

  protected async isReady(): Promise<boolean> {
    try {
      await this.request('PUT', '');
      if ((await this.request('PUT', '/ready', 'x')).ok) return (await this.request('DELETE', '/ready')).ok;
    } catch {
      // It does not listen yet.
    }
    await new Promise(resolve => setTimeout(resolve, 200));
    return false;
  }
}

async function install(kind: S3ServerKind): Promise<string> {
  const installed = await preparedFolder(join(toolsDirectory, kind, VERSIONS[kind]), async path => {
    const packages = ['-c', 'conda-forge', `${kind}=${VERSIONS[kind]}`];
    await runCommand('micromamba', ['create', '-q', '-y', '-p', join(path, 'env'), ...packages], {
      timeoutMs: 300_000,
    });
  });
  return join(installed, 'env/bin');
}

function rclone(programs: string, folder: string, [port]: readonly number[]): ServerCommand {
  const options = [`--addr=127.0.0.1:${port}`, `--auth-key=${TEST_KEY_ID},${TEST_SECRET}`];
  const files = [`--config=${join(folder, 'rclone.conf')}`, `--cache-dir=${join(folder, 'cache')}`];
  return {
    file: join(programs, 'rclone'),
    args: ['serve', 's3', ...options, ...files, join(folder, 'data')],
  };
}

function seaweedfs(programs: string, folder: string, ports: readonly number[]): ServerCommand {
  const identity = (accessKey: string, actions: string[]) => ({
    name: accessKey,
    credentials: [{ accessKey, secretKey: TEST_SECRET }],
    actions,
  });
  const identities = [
    identity(TEST_KEY_ID, ['Admin', 'Read', 'List', 'Write']),
    identity(READER_KEY_ID, ['Read', 'List']),
  ];
  writeFileSync(join(folder, 's3.json'), JSON.stringify({ identities }));
  const args = [
    ...['server', `-dir=${join(folder, 'data')}`, '-s3', `-s3.config=${join(folder, 's3.json')}`],
    // By default it listens on the machine's own address, opens further ports, and reports to its makers.
    ...[
      '-ip=127.0.0.1',
      '-ip.bind=127.0.0.1',
      '-s3.ip.bind=127.0.0.1',
      '-s3.port.iceberg=0',
      '-master.telemetry=false',
    ],
    ...['s3', 'master', 'volume', 'filer'].flatMap((part, index) => [
      `-${part}.port=${ports[2 * index]}`,
      `-${part}.port.grpc=${ports[2 * index + 1]}`,
    ]),
    ...['-master.volumeSizeLimitMB=256', '-volume.max=100', '-volume.minFreeSpace=0'],
  ];
  return { file: join(programs, 'weed'), args };
}
