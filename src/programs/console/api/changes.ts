import type { Long, RecordPlace } from './common.ts';

export interface AclRow {
  principal: string;
  host: string;
  permission: 'allow' | 'deny';
  /** `Read`, `DescribeConfigs` and others. */
  operation: string;
  /** `Topic`, `Group`, `Cluster`, `TransactionalId` and others. */
  resourceType: string;
  resourceName: string;
  prefixed: boolean;
}

export interface UserRow {
  name: string;
  credentials: { mechanism: string; iterations: number }[];
}

export interface QuotaRow {
  /** `type` is `user`, `client-id` or `ip`. The name `null` is the default of its type. */
  entity: { type: string; name: string | null }[];
  values: { key: string; value: number }[];
}

export interface Repeatable {
  /** From `/api/change-id`. With it, the request can be sent again, and takes effect once. */
  changeId?: string;
}

export interface NewTopic extends Repeatable {
  topic: string;
  partitions?: number;
  replicationFactor?: number;
  configs?: { name: string; value: string }[];
}

export interface Done {
  message: string;
  /** The `odradek` command that does the same. */
  command: string;
  /** Only after `give-rights` and `set-password`. */
  service?: ServiceSettings;
}

/** The settings with which a service logs in. The session keeps them for ten minutes, for a repeated `/api/apply`. */
export interface ServiceSettings {
  /** The texts to copy: `Java`, `librdkafka`, `kafkajs` and, for a private authority, `ca.pem`. */
  files: { name: string; text: string }[];
  /** `false` if the user has kept a password. The settings then have a placeholder. */
  hasPassword: boolean;
  /** Why the settings may not work as they are. */
  warnings: string[];
}

/** A name, or with `prefixed` all names that begin with it. The name `*` stands for all. */
export interface NamePattern {
  name: string;
  prefixed?: boolean;
}

/** A SCRAM user with its ACLs and quotas. Nothing is taken away from a user that exists. */
export interface ServiceRights {
  user: string;
  /** Default: `SCRAM-SHA-512`. */
  mechanism?: 'SCRAM-SHA-512' | 'SCRAM-SHA-256';
  /** Without it, a user that exists keeps its password. */
  replacePassword?: boolean;
  writes?: NamePattern[];
  /** The service may also create the topics of `writes`. */
  createsTopics?: boolean;
  reads?: NamePattern[];
  groups?: NamePattern[];
  transactionalIds?: NamePattern[];
  /** Bytes a second, at each broker. */
  producerByteRate?: number;
  consumerByteRate?: number;
}

/** Text as UTF-8, no value at all, or any bytes. */
export type InputBytes = string | null | { base64: string };

export interface Produce extends Repeatable {
  topic: string;
  /**
   * An id from `/api/topic-schemas`: each key or value that is text is encoded with this schema. Fails with
   * `stale-preview` if it is no longer the latest. Default: text is written as it is.
   */
  keySchema?: number;
  valueSchema?: number;
  /** At most 1,000. Without `partition`, the key decides. */
  records: {
    partition?: number;
    key?: InputBytes;
    value: InputBytes;
    headers?: { key: string; value: InputBytes }[];
  }[];
}

/** Writes the key, value and headers of records again, byte for byte, with the present time. */
export interface Resend extends Repeatable {
  topic: string;
  /** At most 100. The request fails with `stale-preview` if the session has sent a record that `isFirst` this way. */
  records: { partition: number; offset: Long; isFirst?: boolean }[];
  /** `origin`: each dead letter goes back to its origin. Default: the same topic and partition. */
  to?: 'origin' | { topic: string; partition?: number };
}

/** A record that this session has sent again. */
export interface ResentRecord {
  partition: number;
  offset: Long;
  /** Back to its origin, to its own partition, or to a topic that the request has named. */
  way: 'origin' | 'same' | 'other';
  /** The topic that it has gone to. */
  to: string;
  /** `false` if no broker has confirmed the write, which may have taken effect all the same. */
  isWritten: boolean;
}

export type Change =
  | ({ action: 'give-rights' } & ServiceRights)
  /** Removes the ACLs of a principal that have all the given fields. */
  | ({ action: 'remove-acls'; principal: string } & Partial<AclRow>)
  /** Default of `keys`: all that the entity has. */
  | { action: 'remove-quotas'; entity: QuotaRow['entity']; keys?: string[] }
  /** `withRights` also removes the user's ACLs and quotas. */
  | { action: 'delete-user'; user: string; withRights?: boolean }
  /** Gives the user a random password, for all of its mechanisms. */
  | { action: 'set-password'; user: string }
  | { action: 'delete-topic'; topic: string }
  /** Deletes the records that the preview has shown, and keeps later ones. */
  | { action: 'empty-topic'; topic: string }
  | {
      action: 'alter-topic';
      topic: string;
      partitions?: number;
      /** The value `null` resets a key to its default. */
      configs?: { name: string; value: string | null }[];
    }
  | {
      action: 'reset-offsets';
      group: string;
      /** `beginning`, `end`, an offset, a time such as `2026-01-31T08:00Z`, `+N` or `-N`. */
      to: string;
      /** Default: all that the group has read. */
      topics?: { topic: string; partitions?: number[] }[];
    }
  /** Sets the group to the offset after this record. It fails if the group is past the record already. */
  | ({ action: 'skip-record'; group: string } & RecordPlace)
  | { action: 'delete-group'; group: string };

export interface Preview {
  /** The value for `/api/apply`. */
  preview: string;
  /** One sentence on what will happen. */
  summary: string;
  warnings: string[];
  /** `to` is `null` for a removal. A removed setting has the default that will apply as `fallback`, if that is known. */
  changes: { subject: string; from: string | null; to: string | null; fallback?: string }[];
  /** The `odradek` command that does the same. A change of rights has a line for each step, and may have none. */
  command: string;
}
