import { deleteAcls, tryCreateAcls } from '../../../common/client/admin/acls.ts';
import { ConfigType, tryAlterResources } from '../../../common/client/admin/configs.ts';
import { entityKey, tryAlterQuotas } from '../../../common/client/admin/quotas.ts';
import type { Refusals } from '../../../common/client/admin/refusals.ts';
import {
  tryCreatePartitions,
  tryCreateTopics,
  tryDeleteTopicsById,
} from '../../../common/client/admin/topics.ts';
import { deleteUsers, setPasswords } from '../../../common/client/admin/users.ts';
import type { ClusterClient, RefusedError } from '../../../common/client/cluster/cluster-client.ts';
import { RetryTimer } from '../../../common/client/cluster/retry-timer.ts';
import { mapLimited } from '../../../common/base/slots.ts';
import { Errors } from '../../../common/protocol/errors.ts';
import { type Acl, aclKey, AclPermission, AclResourceType } from '../../../common/security/acl/acl.ts';
import type { FileProblem } from '../file-problem.ts';
import type { Change, ChangeOf, Operations } from '../plan/change.ts';

/** The surroundings of a request. */
export interface Run {
  readonly client: ClusterClient;
  /** By user. */
  readonly passwords: ReadonlyMap<string, string>;
  readonly validateOnly: boolean;
  readonly onProgress?: (line: string) => void;
}

/** A change that the cluster has refused. */
export interface Refusal extends FileProblem {
  /** The cluster is no longer as the plan has found it. */
  readonly isStale?: boolean;
}

/** All changes of one type, which are sent together. */
export interface Stage {
  readonly type: Change['type'];
  /** Continues the word "Applying". */
  readonly subject: string;
  /** Whether the request has `validateOnly`. */
  readonly canValidate: boolean;
  /** Sends those of `changes` that have the stage's type, and returns the refusals. */
  send(run: Run, changes: readonly Change[]): Promise<Refusal[]>;
}

/** A controller refuses a request that would write more than 10,000 records. */
const RECORDS_PER_REQUEST = 5_000;
/** A guess for the cluster's `num.partitions`, on the high side. */
const DEFAULT_PARTITIONS = 50;
/** A broker serves the requests of a connection in turn, and the last of them must not time out. */
const REQUESTS_AT_ONCE = 16;
/** The longest time in which a quota may let no topic through. */
const THROTTLED_MS_MAX = 120_000;
const THROTTLED_PAUSE_MS = 500;

const NO_REFUSALS: Refusals = new Map();

function stage<Type extends keyof Operations>(
  type: Type,
  subject: string,
  {
    canValidate = false,
    recordsOf = () => 1,
    rankOf = () => 0,
    staleErrors = [],
    keyOf,
    request,
  }: {
    readonly canValidate?: boolean;
    /** The number of metadata records that an operation writes. */
    readonly recordsOf?: (operation: Operations[Type]) => number;
    /** Lower ranks are sent first. */
    readonly rankOf?: (operation: Operations[Type]) => number;
    /** The errors that say that the plan is out of date. */
    readonly staleErrors?: readonly number[];
    /** The key of an operation among the refusals. */
    readonly keyOf: (operation: Operations[Type]) => string;
    readonly request: (run: Run, operations: Operations[Type][]) => Promise<Refusals>;
  },
): Stage {
  const send = async (run: Run, changes: readonly Change[]): Promise<Refusal[]> => {
    const own = changes.filter(change => change.type === type) as ChangeOf<Type>[];
    own.sort((a, b) => rankOf(a.operation) - rankOf(b.operation));
    const batches = batchesOf(own, ({ operation }) => recordsOf(operation));
    const problems = await mapLimited(batches, REQUESTS_AT_ONCE, async batch => {
      const byKey = new Map(batch.map(change => [keyOf(change.operation), change]));
      const operationsOf = (keys: readonly string[]) => keys.map(key => byKey.get(key)!.operation);
      const refusals = await withinQuota(run, [...byKey.keys()], keys => request(run, operationsOf(keys)));
      return Array.from(refusals, ([key, { code, message, reason = '' }]) => {
        const { place, places = [] } = byKey.get(key) ?? {};
        const words = reason.split(/[^\w.-]+/).map(word => word.replace(/\.$/, ''));
        const named = [...places].find(([name]) => words.includes(name))?.[1];
        return { place: named ?? place, message, isStale: staleErrors.includes(code) };
      });
    });
    return problems.flat();
  };
  return { type, subject, canValidate, send };
}

/**
 * Repeats the entries that the caller's `controller_mutation_rate` refuses, as long as some get through. The quota is
 * checked last, so a validation that it refuses has passed.
 */
async function withinQuota(
  { client, validateOnly, onProgress }: Run,
  keys: readonly string[],
  request: (keys: readonly string[]) => Promise<Refusals>,
): Promise<Refusals> {
  const refusals = new Map<string, RefusedError>();
  let open = keys;
  let retry: RetryTimer | undefined;
  for (;;) {
    const throttled: string[] = [];
    for (const [key, refusal] of await request(open)) {
      if (refusal.code === Errors.THROTTLING_QUOTA_EXCEEDED && !retry?.isExpired) throttled.push(key);
      else refusals.set(key, refusal);
    }
    if (validateOnly || throttled.length === 0) return refusals;
    if (retry === undefined || throttled.length < open.length) {
      retry = new RetryTimer(client.runtime, THROTTLED_MS_MAX, THROTTLED_PAUSE_MS);
      onProgress?.(`Topics that wait for the quota controller_mutation_rate: ${throttled.length}`);
    }
    open = throttled;
    await retry.pause();
  }
}

function batchesOf<T>(items: readonly T[], recordsOf: (item: T) => number): T[][] {
  const batches: T[][] = [];
  let records = Number.POSITIVE_INFINITY;
  for (const item of items) {
    records += recordsOf(item);
    if (records > RECORDS_PER_REQUEST) {
      batches.push([]);
      records = recordsOf(item);
    }
    batches.at(-1)!.push(item);
  }
  return batches;
}

const nameOf = ({ name }: { readonly name: string }): string => name;

/** Rights on the cluster come first, because the caller may need them. A DENY precedes the ALLOW that it limits. */
function rankOfAcl({ resourceType, permissionType }: Acl): number {
  return (resourceType === AclResourceType.CLUSTER ? 0 : 2) + (permissionType === AclPermission.DENY ? 0 : 1);
}

/**
 * The order keeps a cluster safe wherever a run is interrupted. A topic has its settings before an ACL lets a client
 * create it by accident. A user has its rights and quotas before it can log in. Nothing is deleted before its
 * replacement exists, and ACLs go last, so that no topic is left without them.
 */
export const STAGES: readonly Stage[] = [
  stage('create-topic', 'new topics', {
    staleErrors: [Errors.TOPIC_ALREADY_EXISTS],
    canValidate: true,
    recordsOf: ({ partitions = DEFAULT_PARTITIONS, configs }) => 1 + partitions + (configs?.size ?? 0),
    keyOf: nameOf,
    request: (run, topics) => tryCreateTopics(run.client, topics, run),
  }),
  stage('alter-topic', 'configurations of topics', {
    staleErrors: [Errors.UNKNOWN_TOPIC_OR_PARTITION],
    canValidate: true,
    recordsOf: ({ changes }) => changes.size,
    keyOf: nameOf,
    request: ({ client, validateOnly }, topics) =>
      tryAlterResources(
        client,
        topics.map(topic => ({ ...topic, type: ConfigType.topic })),
        undefined,
        validateOnly,
      ),
  }),
  stage('add-partitions', 'new partitions', {
    staleErrors: [Errors.INVALID_PARTITIONS, Errors.UNKNOWN_TOPIC_OR_PARTITION],
    canValidate: true,
    recordsOf: ({ added }) => added,
    keyOf: nameOf,
    request: (run, topics) => tryCreatePartitions(run.client, topics, run),
  }),
  stage('create-acl', 'new ACLs', {
    rankOf: rankOfAcl,
    keyOf: aclKey,
    request: ({ client }, acls) => tryCreateAcls(client, acls),
  }),
  stage('alter-quota', 'quotas', {
    canValidate: true,
    recordsOf: ({ changes }) => changes.size,
    keyOf: ({ entity }) => entityKey(entity),
    request: (run, quotas) => tryAlterQuotas(run.client, quotas, run),
  }),
  stage('set-password', 'passwords', {
    keyOf: nameOf,
    async request({ client, passwords }, users) {
      const wanted = users.map(({ name, mechanisms }) => ({
        user: name,
        password: passwords.get(name)!,
        mechanisms,
      }));
      await setPasswords(client, wanted, size => client.runtime.random.bytes(size));
      return NO_REFUSALS;
    },
  }),
  stage('delete-user', 'deletions of users', {
    keyOf: nameOf,
    request: ({ client }, users) => deleteUsers(client, users).then(() => NO_REFUSALS),
  }),
  stage('delete-topic', 'deletions of topics', {
    staleErrors: [Errors.UNKNOWN_TOPIC_ID],
    keyOf: nameOf,
    request: ({ client }, topics) => tryDeleteTopicsById(client, topics),
  }),
  stage('delete-acl', 'deletions of ACLs', {
    rankOf: acl => -rankOfAcl(acl),
    keyOf: aclKey,
    request: ({ client }, acls) => deleteAcls(client, acls).then(() => NO_REFUSALS),
  }),
];
