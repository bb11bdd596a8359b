import type { Long } from './common.ts';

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

export interface NewTopic {
  topic: string;
  partitions?: number;
  replicationFactor?: number;
  configs?: { name: string; value: string }[];
}

export interface Done {
  message: string;
  /** The `odradek` command that does the same. */
  command: string;
  /** Only after `give-rights`. */
  service?: ServiceSettings;
}

/** The settings with which a service logs in. No other answer has its password, and the console does not keep it. */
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

export interface Produce {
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
export interface Resend {
  topic: string;
  /** At most 100. */
  records: { partition: number; offset: Long }[];
  /** `origin`: each dead letter goes back to its origin. Default: the same topic and partition. */
  to?: 'origin' | { topic: string; partition?: number };
}

export type Change =
  | ({ action: 'give-rights' } & ServiceRights)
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
  | { action: 'delete-group'; group: string };

export interface Preview {
  /** The value for `/api/apply`. */
  preview: string;
  /** One sentence on what will happen. */
  summary: string;
  warnings: string[];
  /** The first 1,000 of `changeCount`. */
  changes: { subject: string; from: string | null; to: string | null }[];
  changeCount: number;
  /** The `odradek` command that does the same. For `give-rights` it has a line for each step, and may have none. */
  command: string;
}
