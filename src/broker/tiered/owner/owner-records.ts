import { type ObjectStore, StoreError } from '../store/object-store.ts';
import { checkFolderOf } from '../store/store-check.ts';
import type { Testimony } from './probation.ts';

/*
 * The objects that name the owner of a store. No object is ever changed, and the highest one wins. So a late request
 * cannot undo a newer one, and no write has to be conditional.
 *
 *     <folder>claims/<number>.<cluster id>                 a take-over; it lists the topic ids of the cluster
 *     <folder>tokens/<chain>/<number>.<incarnation id>     a sign of life of a process, with its testimony
 */

/** A broker changes the store only this long after it has begun a look at the owner. A take-over waits as long. */
export const LEASE_MS = 3_000;
const CLAIM_MAX_BYTES = 64 * 1024 * 1024;
const TOKEN_MAX_BYTES = 1024 * 1024;

/** A claim or a token. */
export interface Mark {
  readonly number: number;
  /** The cluster id of a claim, or the incarnation id of a token. */
  readonly holder: string;
}

export interface OwnerMarks {
  /** The highest first. */
  readonly claims: readonly Mark[];
  /** The tokens of each chain, the highest first. A chain is `<first topic id of the catalog>/<node id>`. */
  readonly chains: ReadonlyMap<string, readonly Mark[]>;
}

/** The claim that decides for a cluster. */
export interface RulingClaim extends Mark {
  /** `undefined` if the object is corrupt, so that nobody knows which clusters it concerns. */
  readonly topicIds: ReadonlySet<string> | undefined;
}

export function markName({ number, holder }: Mark): string {
  return `${number}.${holder}`;
}

export function parseMark(name: string): Mark | undefined {
  const [, number, holder] = /^(\d{1,15})\.([\w-]+)$/.exec(name) ?? [];
  return holder === undefined ? undefined : { number: Number(number), holder };
}

/** The holder of a cluster's claims. Apache Kafka accepts any text as a cluster id. */
export function holderOf(clusterId: string): string {
  return clusterId.replace(/[^\w-]/g, '_').slice(0, 64);
}

/** Reads and writes the claims and tokens of one store. Methods reject with `StoreError`. */
export class OwnerRecords {
  readonly objects: ObjectStore;
  private readonly folder: string;
  private readonly topicsByClaim = new Map<string, ReadonlySet<string>>();

  constructor(objects: ObjectStore, keyPrefix: string) {
    this.objects = objects;
    this.folder = `${checkFolderOf(keyPrefix)}owner/`;
  }

  /** Costs one request. */
  async list(): Promise<OwnerMarks> {
    const claims: Mark[] = [];
    const chains = new Map<string, Mark[]>();
    for (const { key } of await this.objects.list(this.folder)) {
      const [kind, ...path] = key.slice(this.folder.length).split('/');
      const mark = parseMark(path.pop() ?? '');
      const chain = path.join('/');
      if (mark === undefined) continue;
      if (kind === 'claims' && chain === '') claims.push(mark);
      if (kind === 'tokens') chains.set(chain, [...(chains.get(chain) ?? []), mark]);
    }
    for (const marks of [claims, ...chains.values()])
      marks.sort((a, b) => b.number - a.number || (a.holder < b.holder ? 1 : -1));
    return { claims, chains };
  }

  /** The highest of `claims` that has one of a cluster's topic ids, or that is corrupt. */
  async ruling(
    claims: readonly Mark[],
    ownTopicIds: () => Iterable<string>,
  ): Promise<RulingClaim | undefined> {
    for (const claim of claims) {
      const topicIds = await this.topicsOf(claim);
      if (topicIds === undefined) return { ...claim, topicIds };
      for (const id of ownTopicIds()) if (topicIds.has(id)) return { ...claim, topicIds };
    }
    return undefined;
  }

  /** The store and the key of a claim, for messages. */
  placeOf(claim: Mark): string {
    return `${this.objects.name}/${this.claimKey(claim)}`;
  }

  putClaim(claim: Mark, topicIds: Iterable<string>): Promise<void> {
    const content = JSON.stringify({ topicIds: [...new Set(topicIds)].sort() });
    return this.objects.put(this.claimKey(claim), Buffer.from(content));
  }

  putToken(chain: string, token: Mark, testimony?: Testimony): Promise<void> {
    return this.objects.put(this.tokenKey(chain, token), Buffer.from(`${JSON.stringify(testimony) ?? ''}\n`));
  }

  /** Resolves with `undefined` if the token cannot be read, or is from a take-over or an earlier release. */
  async testimonyOf(chain: string, token: Mark): Promise<Testimony | undefined> {
    try {
      const content = await this.objects.get(this.tokenKey(chain, token), TOKEN_MAX_BYTES);
      const { members, probationMs } = JSON.parse(String(content)) ?? {};
      const isValid = Array.isArray(members) && (probationMs === null || Number.isFinite(probationMs));
      return isValid ? { members, probationMs } : undefined;
    } catch (error) {
      if (error instanceof StoreError || error instanceof SyntaxError) return undefined;
      throw error;
    }
  }

  removeTokens(chain: string, tokens: readonly Mark[]): Promise<void> {
    return this.objects.remove(tokens.map(token => this.tokenKey(chain, token)));
  }

  private async topicsOf(claim: Mark): Promise<ReadonlySet<string> | undefined> {
    const key = this.claimKey(claim);
    if (this.topicsByClaim.has(key)) return this.topicsByClaim.get(key);
    try {
      const topicIds: unknown = JSON.parse(String(await this.objects.get(key, CLAIM_MAX_BYTES)))?.topicIds;
      if (Array.isArray(topicIds)) this.topicsByClaim.set(key, new Set(topicIds));
    } catch (error) {
      const isCorrupt =
        error instanceof StoreError ? error.failure === 'corrupt' : error instanceof SyntaxError;
      if (!isCorrupt) throw error;
    }
    return this.topicsByClaim.get(key);
  }

  private claimKey(claim: Mark): string {
    return `${this.folder}claims/${markName(claim)}`;
  }

  private tokenKey(chain: string, token: Mark): string {
    return `${this.folder}tokens/${chain}/${markName(token)}`;
  }
}
