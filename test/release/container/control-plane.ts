import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { type IncomingMessage, request } from 'node:http';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { fetchCondaProgram } from '../../support/downloads/conda.ts';
import type { CommandOptions, CommandResult } from '../../support/processes/run-command.ts';
import { until, untilPasses } from '../../support/runner/until.ts';
import type { Engine } from './engine.ts';

/** The address of the API server. It exists only in the engine's network. Containers reach it by their gateway. */
export const API_SERVER = { host: '10.200.0.1', port: 6443 };
/** Longer than the check. The programs end with the engine. */
export const LIFE = { timeoutMs: 1_800_000 };

/** No controller for nodes, routes or volumes runs, so none looks for a cloud. */
const CONTROLLERS = [
  'statefulset,deployment,replicaset,disruption,endpointslice',
  'garbagecollector,serviceaccount,clusterrole-aggregation',
].join();
const PATIENCE = { timeout: 300_000, interval: 500 };

/**
 * etcd, Kubernetes' API server and its controller manager, in the namespaces of an {@link Engine}, which have no route
 * out. Commands run as a user who administers single namespaces and nothing else.
 */
export class ControlPlane {
  readonly folder = temporaryFolder('kubernetes');
  private readonly engine: Engine;
  private readonly environment: readonly string[];
  private failure: unknown;

  private constructor(engine: Engine, programs: readonly string[]) {
    const path = [...programs.map(each => dirname(each)), '/usr/bin', '/bin'].join(':');
    this.engine = engine;
    // No variable of the machine may choose a cluster, a proxy or credentials.
    this.environment = ['env', '-i', `PATH=${path}`, `HOME=${this.folder.path}`];
  }

  static async start(engine: Engine): Promise<ControlPlane> {
    const programs = [];
    for (const name of ['helm', 'etcd', 'kube-apiserver'] as const)
      programs.push(await fetchCondaProgram(name));
    const plane = new ControlPlane(engine, programs);
    await plane.launch();
    return plane;
  }

  /** The certificates by which pods know the API server. */
  get authority(): string {
    return readFileSync(this.pathOf('apiserver.crt'), 'utf8');
  }

  /** Sends a request with all rights. A PATCH is a merge patch. */
  async send(method: string, path: string, body?: object): Promise<{ status: number; text: string }> {
    if (this.failure !== undefined) throw this.failure;
    const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
    const content = body === undefined ? '' : JSON.stringify(body);
    const headers = { 'content-type': type, 'content-length': Buffer.byteLength(content) };
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const options = { socketPath: this.pathOf('socket'), method, path, headers };
      request(options, resolve).on('error', reject).end(content);
    });
    return { status: response.statusCode!, text: await text(response) };
  }

  /** As {@link send}, but parses the response, and throws if it is a refusal. */
  async ask<T>(method: string, path: string, body?: object): Promise<T> {
    const { status, text } = await this.send(method, path, body);
    if (status >= 300) throw new Error(`${method} ${path}: ${text}`);
    return JSON.parse(text);
  }

  /** Runs a script with `helm` and `kubectl`, in the namespace `default`. */
  run(script: string, options: CommandOptions = {}): Promise<CommandResult> {
    const words = [
      ...this.environment,
      `KUBECONFIG=${this.pathOf('user')}`,
      'bash',
      '-eo',
      'pipefail',
      '-c',
      script,
    ];
    return this.engine.spawn(words, { timeoutMs: 600_000, ...options }).result;
  }

  /** Gives the user a namespace that has the strictest level of Pod Security. */
  async openNamespace(name: string): Promise<void> {
    const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' };
    await this.send('POST', '/api/v1/namespaces', { metadata: { name } });
    await this.ask('PATCH', `/api/v1/namespaces/${name}`, { metadata: { labels } });
    await this.ask('POST', `/apis/rbac.authorization.k8s.io/v1/namespaces/${name}/rolebindings`, {
      metadata: { name: 'user' },
      roleRef: { kind: 'ClusterRole', name: 'admin' },
      subjects: [{ kind: 'User', name: 'user' }],
    });
    await untilPasses(async () => {
      await this.ask('GET', `/api/v1/namespaces/${name}/serviceaccounts/default`);
      await this.run(`kubectl auth can-i create poddisruptionbudgets --namespace ${name}`);
    }, PATIENCE);
  }

  private async launch(): Promise<void> {
    const { host, port } = API_SERVER;
    const [root, user] = [this.addUser('root'), this.addUser('user')];
    const tokens = this.write('tokens', `${root},root,root,system:masters\n${user},user,user\n`);
    const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
    const key = this.write('accounts.pem', privateKey.export({ type: 'pkcs1', format: 'pem' }) as string);
    await this.engine.spawn(['ip', 'address', 'add', `${host}/32`, 'dev', 'lo']).result;
    this.serve('etcd', `--data-dir=${this.pathOf('etcd')}`, '--unsafe-no-fsync');
    this.serve(
      'kube-apiserver',
      '--etcd-servers=http://127.0.0.1:2379',
      ...[`--bind-address=${host}`, `--advertise-address=${host}`, `--secure-port=${port}`],
      ...[`--cert-dir=${this.folder.path}`, `--token-auth-file=${tokens}`, '--authorization-mode=RBAC'],
      ...[`--service-account-key-file=${key}`, `--service-account-signing-key-file=${key}`],
      ...['--service-account-issuer=check', '--service-cluster-ip-range=10.201.0.0/24'],
    );
    await this.until('the key of the API server', () => existsSync(this.pathOf('apiserver.key')));
    const asRoot = `--kubeconfig=${this.pathOf('root')}`;
    this.serve('kubectl', asRoot, 'proxy', `--unix-socket=${this.pathOf('socket')}`, '--disable-filter');
    await this.until(
      'the API server is ready',
      async () => (await this.send('GET', '/readyz').catch(() => {}))?.status === 200,
    );
    const alone = ['--leader-elect=false', '--secure-port=0'];
    this.serve('kube-controller-manager', asRoot, `--controllers=${CONTROLLERS}`, ...alone);
  }

  private async until(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
    await until(
      what,
      () => {
        if (this.failure !== undefined) throw this.failure;
        return condition();
      },
      PATIENCE,
    );
  }

  private serve(...words: string[]): void {
    this.engine.spawn([...this.environment, ...words], LIFE).result.catch(error => {
      this.failure ??= error;
    });
  }

  /** Writes a kubeconfig with the name of the user, and returns the user's token. */
  private addUser(name: string): string {
    const token = randomUUID();
    const server = `https://${API_SERVER.host}:${API_SERVER.port}`;
    const config = {
      apiVersion: 'v1',
      kind: 'Config',
      clusters: [{ name, cluster: { server, 'certificate-authority': this.pathOf('apiserver.crt') } }],
      users: [{ name, user: { token } }],
      contexts: [{ name, context: { cluster: name, user: name } }],
      'current-context': name,
    };
    this.write(name, JSON.stringify(config));
    return token;
  }

  private write(name: string, content: string): string {
    writeFileSync(this.pathOf(name), content, { mode: 0o600 });
    return this.pathOf(name);
  }

  private pathOf(name: string): string {
    return join(this.folder.path, name);
  }
}
