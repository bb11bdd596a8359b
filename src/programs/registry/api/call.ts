import type { Runtime } from '../../../common/runtime/runtime.ts';
import type { JsonFields } from '../../../common/schemas/topic/schema-content.ts';
import type { SchemaStore } from '../../../common/schemas/topic/schema-store.ts';
import { aliasedSubject } from '../../../common/schemas/topic/store-look-ups.ts';
import { qualified } from '../../../common/schemas/topic/subject-names.ts';
import type { Rights } from '../access/rights.ts';
import { Codes, RegistryError } from '../registry-error.ts';
import { ID_MAX, type SchemasTopic } from '../topic/schemas-topic.ts';

/** An answer that is sent as it is, and not as JSON. */
export class PlainAnswer {
  readonly status: number;
  readonly text: string;

  constructor(status: number, text: string) {
    this.status = status;
    this.text = text;
  }
}

export interface Route {
  readonly method: string;
  /** A part that begins with a colon stands for any text. */
  readonly path: string;
  /**
   * How new the copy of the topic must be. `any`: what is found stays true. `newest`: the copy catches up first, if the
   * brokers answer. For both, nothing is called missing before the copy has caught up. `own`: the route sees to it.
   */
  readonly needs: 'any' | 'newest' | 'own';
  /** Resolves to the JSON of the answer, or to a {@link PlainAnswer}. */
  answer(call: Call): unknown;
}

/** One request to a route. */
export class Call {
  declare readonly runtime: Runtime;
  declare readonly topic: SchemasTopic;
  declare readonly rights: Rights;
  /** The context in a path that begins with `/contexts/`. */
  declare readonly context: string;
  declare readonly parts: ReadonlyMap<string, string>;
  declare readonly query: URLSearchParams;
  declare readonly body: JsonFields;

  constructor(parts: Pick<Call, 'runtime' | 'topic' | 'rights' | 'context' | 'parts' | 'query' | 'body'>) {
    Object.assign(this, parts);
  }

  get store(): SchemaStore {
    return this.topic.store;
  }

  /** The subject or context of the path. */
  get scope(): string {
    return qualified(this.parts.get('subject') ?? '', this.context);
  }

  /** The subject of the path, or the one for which it is an alias. */
  get subject(): string {
    return aliasedSubject(this.store, this.scope);
  }

  get version(): number | 'latest' {
    const text = this.parts.get('version')!.trim();
    if (text.toLowerCase() === 'latest' || text === '-1') return 'latest';
    if (/^\+?\d+$/.test(text) && Number(text) >= 1 && Number(text) <= ID_MAX) return Number(text);
    throw new RegistryError(Codes.INVALID_VERSION, `A version is a number from 1 to ${ID_MAX}, or 'latest'.`);
  }

  get format(): string | undefined {
    return this.query.get('format') ?? undefined;
  }

  flag(name: string): boolean {
    return this.query.get(name)?.toLowerCase() === 'true';
  }

  /** Whether the flags `deleted` and `deletedOnly` ask for something that is, or is not, soft-deleted. */
  wants(isDeleted: boolean): boolean {
    return this.flag('deletedOnly') ? isDeleted : !isDeleted || this.flag('deleted');
  }

  /** The part of a list that `offset` and `limit` ask for. */
  page<Item>(items: readonly Item[]): readonly Item[] {
    const [offset, limit] = ['offset', 'limit'].map(name => Math.max(0, Number(this.query.get(name)) || 0));
    return items.slice(offset, limit === 0 ? undefined : offset! + limit!);
  }
}
