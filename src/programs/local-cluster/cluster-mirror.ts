import { join, resolve } from 'node:path';
import { silentLogger } from '../../common/base/logger.ts';
import { promoteMirror } from '../../common/client/admin/mirror-promotion.ts';
import { checkSource, createMirror, describeMirrors } from '../../common/client/admin/mirrors.ts';
import { ClusterClient } from '../../common/client/cluster/cluster-client.ts';
import { RetryTimer } from '../../common/client/cluster/retry-timer.ts';
import { parseConnectionSecurity } from '../../common/client/connection/connection-security.ts';
import type { HostAndPort } from '../../common/config/listeners.ts';
import { propertyLine } from '../../common/config/properties/properties-file.ts';
import type { MirrorNote, MirrorSelection } from '../../common/protocol/mirror-structs.ts';
import type { Runtime } from '../../common/runtime/runtime.ts';
import { summarizeMirror } from '../diagnosis/mirror-summary.ts';
import type { ClientSettings, Cluster, ClusterOptions, PromotedPartition } from './cluster.ts';
import { PATIENCE_MS } from './cluster-node.ts';

/** The name of the mirror, for `odradek mirror`. */
const NAME = 'source';
const INTERVAL_MS = 200;

const EVERYTHING: MirrorSelection = {
  topics: ['*'],
  excludedTopics: [],
  groups: ['*'],
  excludedGroups: [],
  copiesAcls: false,
  replicationFactor: -1,
  localSettings: [],
};

type Source = NonNullable<ClusterOptions['mirror']>;

/** The mirror of a cluster in this process. */
export class ClusterMirror {
  /** Keys of `server.properties` for every node. */
  readonly properties: readonly [string, string][];
  private readonly runtime: Runtime;
  private client: ClusterClient | undefined;

  /** Writes the file of the source into `directory`. Throws `RangeError`. */
  constructor(runtime: Runtime, directory: string, source: Source) {
    this.runtime = runtime;
    this.properties = [
      ['odradek.mirror.directory', directory],
      ['odradek.mirror.interval.ms', String(INTERVAL_MS)],
    ];
    const lines = Object.entries(propertiesOf(source)).map(([key, value]) =>
      propertyLine(key, key.endsWith('.location') ? resolve(value) : String(value)),
    );
    runtime.disk.replaceFileSync(join(directory, `${NAME}.properties`), Buffer.from(lines.join('\n')));
  }

  /** Resolves when the first copy is complete. The mirror of an earlier cluster on the same directory just goes on. */
  async start(brokers: readonly HostAndPort[], admin: ClientSettings): Promise<void> {
    const { runtime } = this;
    const origin = { name: 'mirror', directory: '/' };
    const security = parseConnectionSecurity(runtime, new Map(Object.entries(admin.java)), origin);
    if (!security.ok) throw new Error(security.problem);
    const addresses = brokers.map(({ host, port }) => ({ host, port }));
    const client = new ClusterClient(runtime, silentLogger, addresses, security.value);
    this.client = client;
    if ((await describeMirrors(client, NAME)).length > 0) return;
    const { sourceClusterId, notes } = await checkSource(client, NAME, EVERYTHING);
    if (notes.some(isProblem)) throw failure('the source cannot be mirrored', notes.filter(isProblem));
    await createMirror(client, NAME, sourceClusterId, EVERYTHING);
    await this.caughtUp();
  }

  async caughtUp(): Promise<void> {
    const { clock } = this.runtime;
    const retry = new RetryTimer(this.runtime, PATIENCE_MS);
    // A checkpoint counts for a new topic only if it has begun after the copy was created, which the first one ensures.
    for (let sinceMs = clock.wallMs(), checkpoints = 0; checkpoints < 2; await retry.pause()) {
      const [mirror] = await describeMirrors(this.client!, NAME);
      if (mirror?.state.startsWith('promot')) throw new RangeError('caughtUp: the mirror was promoted');
      const notes = mirror === undefined ? [] : summarizeMirror(mirror).notes;
      if (mirror !== undefined && mirror.checkpointMs > sinceMs && !notes.some(isProblem)) {
        sinceMs = clock.wallMs();
        checkpoints++;
      } else if (retry.isExpired) throw failure(`the mirror is behind after ${PATIENCE_MS / 1000} s`, notes);
    }
  }

  async promote(isForced: boolean): Promise<PromotedPartition[]> {
    const options = { isForced, timeoutMs: PATIENCE_MS };
    const { outcome, obstacles, mirror } = await promoteMirror(this.client!, NAME, options);
    if (outcome !== 'promoted')
      throw failure(`the promotion is ${outcome} after ${PATIENCE_MS / 1000} s`, obstacles);
    const timeOf = (ms: number | bigint): number | null => (ms < 0 ? null : Number(ms));
    return mirror.topics.flatMap(({ name: topic, ends, checkpointMs }) =>
      ends.map(({ partition, endOffset, stableOffset, completeMs }) => ({
        topic,
        partition,
        endOffset: Number(endOffset),
        abortedFrom: stableOffset < endOffset ? Number(stableOffset) : null,
        completeMs: timeOf(completeMs),
        groupsMs: timeOf(checkpointMs),
      })),
    );
  }

  close(): void {
    this.client?.close();
  }
}

function propertiesOf(source: Source): Readonly<Record<string, string>> {
  if (typeof source?.clientSettings === 'function') return (source as Cluster).clientSettings().java;
  if (typeof source === 'object' && source !== null && 'bootstrap.servers' in source) return source;
  // The value is not shown, because it may have a password.
  throw new RangeError('mirror: it is another cluster, or the properties of a client with bootstrap.servers');
}

function isProblem({ level }: MirrorNote): boolean {
  return level === 'problem';
}

function failure(what: string, notes: readonly MirrorNote[]): Error {
  const lines = notes.map(({ topic, group, text }) => [group, topic, text].filter(Boolean).join(': '));
  return new Error([what, ...lines].join('\n'));
}
