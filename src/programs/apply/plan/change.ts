import type { QuotaEntity } from '../../../common/client/admin/quotas.ts';
import type { NewTopic, TopicState } from '../../../common/client/admin/topics.ts';
import type { User } from '../../../common/client/admin/users.ts';
import type { Acl } from '../../../common/security/acl/acl.ts';
import type { PasswordSource } from '../desired-state.ts';
import type { FileProblem, Place } from '../file-problem.ts';

/** The entry of a request that makes a change, by the type of the request. */
export interface Operations {
  'create-topic': NewTopic;
  'alter-topic': { readonly name: string; readonly changes: ReadonlyMap<string, string | null> };
  'add-partitions': { readonly name: string; readonly count: number; readonly added: number };
  'delete-topic': Pick<TopicState, 'name' | 'id'>;
  'create-acl': Acl;
  'delete-acl': Acl;
  'alter-quota': { readonly entity: QuotaEntity; readonly changes: ReadonlyMap<string, number | null> };
  'set-password': User & { readonly source: PasswordSource | undefined };
  'delete-user': User;
}

/** A value that differs. `null` means that it is not set. */
export interface Detail {
  readonly key: string;
  readonly from: string | null;
  readonly to: string | null;
}

/** A consequence that the user must accept with the flag `--allow-<kind>`. */
export interface Risk {
  readonly kind: 'data-loss' | 'lockout';
  readonly message: string;
}

export interface ChangeOf<Type extends keyof Operations> {
  readonly type: Type;
  readonly operation: Operations[Type];
  /** Only `--prune` allows `delete`. */
  readonly action: 'create' | 'change' | 'delete';
  readonly kind: 'topic' | 'user' | 'acl' | 'quota';
  readonly name: string;
  readonly details: readonly Detail[];
  readonly place: Place | undefined;
  /** The places of single details. */
  readonly places?: ReadonlyMap<string, Place>;
  readonly risks: Risk[];
  readonly warnings: string[];
}

export type Change = { [Type in keyof Operations]: ChangeOf<Type> }[keyof Operations];

/** The differences between the files and a cluster. It has no password. */
export class Plan {
  readonly changes: Change[] = [];
  /** The deletions that are not part of `changes`, because the run does not prune. */
  readonly kept: Change[] = [];
  /** Differences that no change can mend, such as fewer partitions. */
  readonly conflicts: FileProblem[] = [];
  /** Invalid values, and entries that could not be compared. */
  readonly problems: FileProblem[] = [];
  readonly notes: string[] = [];
  readonly prunes: boolean;

  constructor(prunes: boolean) {
    this.prunes = prunes;
  }

  add<Type extends keyof Operations>(
    type: Type,
    operation: Operations[Type],
    fields: Pick<Change, 'action' | 'kind' | 'name'> & Partial<Omit<Change, 'type' | 'operation'>>,
  ): void {
    const change = { type, operation, details: [], place: undefined, risks: [], warnings: [], ...fields };
    (fields.action === 'delete' && !this.prunes ? this.kept : this.changes).push(change as Change);
  }

  changesOf<Type extends keyof Operations>(type: Type): ChangeOf<Type>[] {
    return this.changes.filter(change => change.type === type) as ChangeOf<Type>[];
  }
}

/** The keys whose values differ, sorted. */
export function differences<Value>(
  before: ReadonlyMap<string, Value>,
  after: ReadonlyMap<string, Value>,
  isSame: (key: string, a: Value, b: Value) => boolean = (_, a, b) => a === b,
): Detail[] {
  return [...new Set([...before.keys(), ...after.keys()])].sort().flatMap(key => {
    const [from, to] = [before.get(key), after.get(key)];
    if (from !== undefined && to !== undefined && isSame(key, from, to)) return [];
    return [
      { key, from: from === undefined ? null : String(from), to: to === undefined ? null : String(to) },
    ];
  });
}
