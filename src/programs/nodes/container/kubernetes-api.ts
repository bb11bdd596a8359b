import { ToolError } from '../../../common/base/tool-error.ts';
import { formatHostAndPort } from '../../../common/config/listeners.ts';
import { type NodeContext, readTextFile } from '../node-context.ts';

const ACCOUNT = '/var/run/secrets/kubernetes.io/serviceaccount';
const TIMEOUT_MS = 30_000;
const ANSWER_BYTES_MAX = 32 * 1024 * 1024;

export interface StatefulSet {
  readonly metadata: {
    readonly name: string;
    readonly generation: number;
    readonly annotations?: Readonly<Record<string, string>>;
  };
  readonly spec: {
    readonly replicas: number;
    readonly selector: { readonly matchLabels: Readonly<Record<string, string>> };
  };
  readonly status?: { readonly observedGeneration?: number; readonly updateRevision?: string };
}

export interface Pod {
  readonly metadata: {
    readonly name: string;
    readonly uid: string;
    readonly resourceVersion: string;
    readonly labels: Readonly<Record<string, string>>;
    readonly deletionTimestamp?: string;
  };
  readonly status?: {
    readonly podIP?: string;
    readonly conditions?: readonly { readonly type: string; readonly status: string }[];
    readonly containerStatuses?: readonly {
      readonly name: string;
      readonly state?: { readonly running?: object };
    }[];
  };
}

/** The calls of a rollout to Kubernetes, with the service account and in the namespace of this process's pod. */
export class KubernetesApi {
  private readonly context: NodeContext;
  private readonly server: string;
  private readonly namespace: string;

  /** Throws {@link ToolError} outside of a pod. */
  constructor(context: NodeContext) {
    const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port } = context.environment;
    if (!host || !port)
      throw new ToolError(
        'KUBERNETES_SERVICE_HOST is not set: this command runs only in a pod of the Helm chart',
      );
    this.context = context;
    this.server = `https://${formatHostAndPort({ host, port: Number(port) })}`;
    this.namespace = readTextFile(context, `${ACCOUNT}/namespace`).trim();
  }

  statefulSet(name: string): Promise<StatefulSet> {
    return this.ask('GET', 'apis/apps', `statefulsets/${name}`);
  }

  /** The pods that have the labels of the set's pods, but for the values in `otherLabels`. */
  async podsOf(
    { spec }: StatefulSet,
    otherLabels: Readonly<Record<string, string>> = {},
  ): Promise<readonly Pod[]> {
    const labels = Object.entries({ ...spec.selector.matchLabels, ...otherLabels }).map(pair =>
      pair.join('='),
    );
    const query = new URLSearchParams({ labelSelector: labels.join() });
    return (await this.ask<{ items: Pod[] }>('GET', 'api', `pods?${query}`)).items;
  }

  /** Fails if the pod has changed since it was read, so a request that arrives late stops no node. */
  async remove({ metadata }: Pod, kind: 'delete' | 'evict'): Promise<void> {
    const { name, uid, resourceVersion } = metadata;
    const deleteOptions = { preconditions: { uid, resourceVersion } };
    if (kind === 'delete') return await this.ask('DELETE', 'api', `pods/${name}`, deleteOptions);
    const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name }, deleteOptions };
    await this.ask('POST', 'api', `pods/${name}/eviction`, eviction);
  }

  private async ask<T>(
    method: 'GET' | 'POST' | 'DELETE',
    group: string,
    path: string,
    body?: object,
  ): Promise<T> {
    const { context } = this;
    // Kubernetes replaces both files while the pod runs.
    const token = readTextFile(context, `${ACCOUNT}/token`).trim();
    const trustedCertificates = readTextFile(context, `${ACCOUNT}/ca.crt`);
    const answer = await context.runtime.http!.ask({
      url: `${this.server}/${group}/v1/namespaces/${this.namespace}/${path}`,
      method,
      headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' },
      body: body && JSON.stringify(body),
      timeoutMs: TIMEOUT_MS,
      maxBytes: ANSWER_BYTES_MAX,
      tls: {
        privateKey: undefined,
        certificateChain: undefined,
        trustedCertificates,
        minVersion: 'TLSv1.2',
        maxVersion: 'TLSv1.3',
        cipherSuites: undefined,
        clientAuthentication: 'none',
        checksServerName: true,
      },
    });
    const text = answer.body.toString();
    if (answer.status >= 200 && answer.status < 300) return JSON.parse(text) as T;
    const reason = /"message": ?"((?:[^"\\]|\\.)*)"/.exec(text)?.[1] ?? text.slice(0, 200);
    throw new Error(`Kubernetes answers ${method} ${path} with ${answer.status}: ${reason}`);
  }
}
