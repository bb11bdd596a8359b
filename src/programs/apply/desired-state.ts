import type { EntityQuotas } from '../../common/client/admin/quotas.ts';
import type { Acl } from '../../common/security/acl/acl.ts';
import type { ScramMechanism } from '../../common/security/sasl/scram-credential.ts';
import type { Place } from './file-problem.ts';
import type { Ownership } from './ownership.ts';

/** The contents of all files of one run. Each map has the key that identifies an entry in the cluster. */
export interface DesiredState {
  readonly topics: ReadonlyMap<string, DesiredTopic>;
  readonly users: ReadonlyMap<string, DesiredUser>;
  /** By `aclKey`. */
  readonly acls: ReadonlyMap<string, DesiredAcl>;
  /** By `entityKey`. */
  readonly quotas: ReadonlyMap<string, DesiredQuota>;
  readonly owns: Ownership;
}

export interface DesiredTopic {
  readonly name: string;
  /** A count that is left out takes the cluster's default at first, and is not compared later. */
  readonly partitions: number | undefined;
  readonly replicas: number | undefined;
  /** All keys that are set on the topic itself. */
  readonly config: ReadonlyMap<string, string>;
  readonly place: Place;
  /** The places of `partitions`, `replicas` and the keys of `config`. */
  readonly places: ReadonlyMap<string, Place>;
}

/** An environment variable, or the absolute path of a file. */
export type PasswordSource = { readonly env: string } | { readonly file: string };

export interface DesiredUser {
  readonly name: string;
  readonly password: PasswordSource | undefined;
  /** If they are left out, a new user gets all mechanisms, and an existing user keeps its own. */
  readonly mechanisms: readonly ScramMechanism[] | undefined;
  readonly place: Place;
}

export interface DesiredAcl {
  readonly acl: Acl;
  readonly place: Place;
}

export interface DesiredQuota extends EntityQuotas {
  readonly place: Place;
}
