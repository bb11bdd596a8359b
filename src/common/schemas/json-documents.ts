import { MalformedError } from '../base/bytes/byte-reader.ts';
import { isList, isObject, type JsonInput, parseJsonInput } from './json-input.ts';
import type { WorkLimit } from './limits.ts';
import { unescape as percentDecoded } from 'node:querystring';
import type { SchemaSource } from './schema-source.ts';

/** The base of a document without an id. It only serves to resolve relative names. */
const BASE = 'registry:/';
const DATA = new Set(['enum', 'const', 'default', 'examples']);
/** The keywords whose keys are names, and not keywords. */
const MAPS = new Set(
  'properties patternProperties definitions $defs dependencies dependentSchemas'.split(' '),
);
/** The keywords that draft 4 lacks, with the draft that brought them. An earlier draft ignores them. */
export const SINCE: Readonly<Record<string, number>> = {
  ...{ const: 6, contains: 6, propertyNames: 6, if: 7, prefixItems: 2020, $dynamicRef: 2020 },
  ...{ minContains: 2019, maxContains: 2019, dependentRequired: 2019, dependentSchemas: 2019 },
  ...{ unevaluatedProperties: 2019, unevaluatedItems: 2019, $recursiveRef: 2019 },
};
/** Resolving an address costs about as much as this many steps. */
const STEPS_PER_ADDRESS = 20;
const ADDRESS_LENGTH_MAX = 1_000;

/** A document, or a part of one that has an id. The `$ref`s in it are relative to it. */
export interface Scope {
  readonly root: JsonInput;
  readonly address: string;
  readonly outer: Scope | undefined;
  /** 4, 6, 7, or 2019 for all later drafts. */
  readonly draft: number;
  readonly anchors: Map<string, JsonInput>;
  /** Whether a keyword with a wrong value is an error. Otherwise it is ignored. */
  readonly isChecked: boolean;
}

export interface Target {
  readonly json: JsonInput;
  readonly scope: Scope;
}

/** Finds the target of a `$ref` in a schema and its references. It fetches nothing. */
export class JsonDocuments {
  private readonly work: WorkLimit;
  private readonly byAddress = new Map<string, Scope>();
  private readonly byRoot = new Map<JsonInput | undefined, Scope>();

  constructor(work: WorkLimit) {
    this.work = work;
  }

  /** Adds a document under the name of its reference. */
  add(name: string, root: JsonInput, isChecked: boolean): Scope {
    const dialect = isObject(root) ? root.get('$schema') : undefined;
    const [, old, year] =
      /draft-0([467])|draft\/(20\d\d)-/.exec(typeof dialect === 'string' ? dialect : '') ?? [];
    const draft = year === undefined ? Number(old ?? 7) : 2019;
    const address = this.resolved(name.replace(/#$/, ''), BASE);
    const document = { root, address, outer: undefined, draft, anchors: new Map(), isChecked };
    this.index(root, document);
    const scope = this.scopeOf(root, document);
    this.byAddress.set(address, scope);
    return scope;
  }

  /** Adds the references of a stored schema, and last the schema. */
  addAll(sources: readonly SchemaSource[]): Scope {
    for (const { name, text } of sources.slice(0, -1)) this.add(name, parseJsonInput(text), false);
    return this.add('', parseJsonInput(sources.at(-1)!.text), false);
  }

  /** The scope inside `json`, which stands in `outer`. */
  scopeOf(json: JsonInput | undefined, outer: Scope): Scope {
    return this.byRoot.get(json) ?? outer;
  }

  find(reference: string, from: Scope): Target | undefined {
    const [name = '', fragment = ''] = limited(reference).split('#');
    if (name === '') {
      // Generators give ids to inner schemas, and still point from the root of the document.
      for (let scope: Scope | undefined = from; scope !== undefined; scope = scope.outer) {
        const target = this.inside(scope, fragment);
        if (target !== undefined) return target;
      }
      return undefined;
    }
    const scope =
      this.byAddress.get(this.resolved(name, from.address)) ?? this.byAddress.get(this.resolved(name, BASE));
    return scope && this.inside(scope, fragment);
  }

  private inside(outer: Scope, fragment: string): Target | undefined {
    const isPointer = fragment === '' || fragment.startsWith('/');
    const values = isPointer ? pointedValues(outer.root, fragment) : [outer.anchors.get(fragment)];
    this.work.spend(2 * values.length + (fragment.length >> 4));
    const json = values.at(-1);
    if (json === undefined) return undefined;
    return { json, scope: values.reduce((scope, each) => this.scopeOf(each, scope), outer) };
  }

  private index(json: JsonInput, outer: Scope): void {
    if (isList(json)) for (const each of json) this.index(each, outer);
    if (!isObject(json)) return;
    const id = json.get(outer.draft === 4 ? 'id' : '$id');
    const [name, fragment] = typeof id === 'string' ? id.split('#', 2) : [];
    let scope = outer;
    if (name) {
      scope = {
        ...outer,
        root: json,
        address: this.resolved(name, outer.address),
        outer,
        anchors: new Map(),
      };
      this.byRoot.set(json, scope);
      if (json === outer.root || !this.byAddress.has(scope.address)) this.byAddress.set(scope.address, scope);
    }
    for (const anchor of [fragment, json.get('$anchor'), json.get('$dynamicAnchor')]) {
      if (typeof anchor === 'string') scope.anchors.set(anchor, json);
    }
    for (const [keyword, value] of json) {
      if (MAPS.has(keyword) && isObject(value)) for (const each of value.values()) this.index(each, scope);
      else if (!DATA.has(keyword)) this.index(value, scope);
    }
  }

  private resolved(name: string, base: string): string {
    this.work.spend(STEPS_PER_ADDRESS + ((name.length + base.length) >> 3));
    return URL.canParse(limited(name), base) ? new URL(name, base).href : name;
  }
}

/** The values on the way of a JSON pointer, from `document` to the target. A missing value is `undefined`. */
function pointedValues(document: JsonInput | undefined, pointer: string): (JsonInput | undefined)[] {
  const values = [document];
  for (const key of pointerKeys(percentDecoded(pointer))) values.push(memberOf(values.at(-1), key));
  return values;
}

export function pointerKeys(pointer: string): string[] {
  const [, ...steps] = pointer.split('/');
  return steps.map(step => step.replaceAll('~1', '/').replaceAll('~0', '~'));
}

export function memberOf(outer: JsonInput | undefined, key: string | number): JsonInput | undefined {
  return isObject(outer) ? outer.get(String(key)) : isList(outer) ? outer[Number(key)] : undefined;
}

function limited(name: string): string {
  if (name.length <= ADDRESS_LENGTH_MAX) return name;
  throw new MalformedError(`it has an id or a $ref of more than ${ADDRESS_LENGTH_MAX} characters`);
}
