import type { RE2JS } from 're2js';
import { MalformedError } from '../base/bytes/byte-reader.ts';
import { JsonDocuments, type Scope, type Target } from './json-documents.ts';
import { compiledPattern } from './json-patterns.ts';
import {
  inputText,
  isList,
  isObject,
  type JsonInput,
  JsonNumber,
  type JsonObject,
  Misfit,
  parseJsonInput,
} from './json-input.ts';
import { checkDepth, OutputLimit } from './limits.ts';
import type { SchemaSource } from './schema-source.ts';

const UNSUPPORTED = ['unevaluatedProperties', 'unevaluatedItems', '$dynamicRef', '$recursiveRef'];
/** The keywords that draft 4 lacks, with the draft that brought them. An earlier draft ignores them. */
const SINCE = Object.entries({
  const: 6,
  contains: 6,
  propertyNames: 6,
  if: 7,
  minContains: 2019,
  maxContains: 2019,
  dependentRequired: 2019,
  dependentSchemas: 2019,
  unevaluatedProperties: 2019,
  unevaluatedItems: 2019,
  $recursiveRef: 2019,
  prefixItems: 2020,
  $dynamicRef: 2020,
});
/** A schema that names no draft has the keywords of all. */
const ANY_DRAFT = Number.POSITIVE_INFINITY;

/** A value, and the part of the schema against which it is checked. */
interface Place {
  readonly value: JsonInput;
  readonly path: string;
  readonly scope: Scope;
  /** 4, 6, 7, 2019 or 2020. */
  readonly draft: number;
  readonly depth: number;
}

/**
 * Checks values against a JSON Schema of the drafts 4 to 2020-12, without `format`. It fetches no `$ref`. A rule that
 * it cannot check is an error, and never passes.
 */
export class JsonSchema {
  private readonly root: Scope;
  private readonly documents = new JsonDocuments({ spend: steps => this.limit.countValue(steps) });
  private readonly targets = new Map<Scope, Map<string, Target>>();
  private readonly patterns = new Map<string, RE2JS>();
  private limit = new OutputLimit();

  /** `sources` are the references, and last the schema. Throws `MalformedError`. */
  constructor(sources: readonly SchemaSource[]) {
    for (const { name, text } of sources.slice(0, -1)) this.documents.add(name, parseJsonInput(text), false);
    this.root = this.documents.add('', parseJsonInput(sources.at(-1)!.text), false);
  }

  /** `path` names the value in errors. Throws `MalformedError`. */
  check(value: JsonInput, path: string): void {
    this.limit = new OutputLimit();
    this.apply(this.root.root, { value, path, scope: this.root, draft: ANY_DRAFT, depth: 0 });
  }

  private apply(given: JsonInput | undefined, outer: Place): void {
    this.limit.countValue();
    // Each level of a value may take several levels of its schema.
    checkDepth(outer.depth / 4);
    if (given === false) throw new Misfit(`${outer.path} is not allowed`);
    if (!isObject(given)) return;
    const draft = draftOf(given) ?? outer.draft;
    const schema = rulesOf(given, draft);
    const place = {
      ...outer,
      scope: this.documents.scopeOf(given, outer.scope),
      draft,
      depth: outer.depth + 1,
    };
    const { value, path } = place;
    const unsupported = UNSUPPORTED.find(each => schema.has(each));
    if (unsupported !== undefined) throw new Uncheckable(unsupported);
    const reference = schema.get('$ref');
    if (typeof reference === 'string') {
      this.follow(reference, place);
      // Up to draft 7, a reference replaces the rules beside it.
      if (draft <= 7) return;
    }
    const types = listed(schema.get('type'));
    if (types.length > 0 && !types.some(type => hasType(value, type, draft))) {
      throw Misfit.of(path, `of the type ${types.join(' or ')}`, value);
    }
    for (const allowed of [schema.get('enum'), schema.has('const') ? [schema.get('const')!] : undefined]) {
      if (!isList(allowed) || allowed.map(canonical).includes(canonical(value))) continue;
      throw Misfit.of(path, `one of ${allowed.slice(0, 20).map(inputText).join(', ')}`, value);
    }
    if (value instanceof JsonNumber) checkNumber(schema, value, path);
    else if (typeof value === 'string') this.string(schema, value, path);
    else if (isList(value)) this.list(schema, value, place);
    else if (isObject(value)) this.object(schema, value, place);
    this.combined(schema, place);
  }

  private misfit(schema: JsonInput | undefined, place: Place): Misfit | undefined {
    try {
      this.apply(schema, place);
      return undefined;
    } catch (error) {
      if (!(error instanceof Misfit)) throw error;
      return error;
    }
  }

  private follow(reference: string, place: Place): void {
    const known = this.targets.get(place.scope) ?? new Map<string, Target>();
    const target = known.get(reference) ?? this.documents.find(reference, place.scope);
    if (target === undefined) throw new Uncheckable(`the $ref ${reference}`);
    this.targets.set(place.scope, known.set(reference, target));
    const { json, scope } = target;
    this.apply(json, { ...place, scope, draft: draftOf(scope.root) ?? place.draft });
  }

  private combined(schema: JsonObject, place: Place): void {
    const { path } = place;
    for (const each of listed(schema.get('allOf'))) this.apply(each, place);
    for (const keyword of ['anyOf', 'oneOf']) {
      const misfits = listed(schema.get(keyword)).map(each => this.misfit(each, place));
      const count = misfits.filter(each => each === undefined).length;
      if (keyword === 'oneOf' && count > 1) throw new Misfit(`${path} fits ${count} choices of a oneOf`);
      if (count > 0 || misfits.length === 0) continue;
      throw new Misfit(
        misfits
          .slice(0, 3)
          .map(each => each!.message.slice(0, 200))
          .join('; or '),
      );
    }
    if (schema.has('not') && !this.misfit(schema.get('not'), place))
      throw new Misfit(`${path} fits a "not" of the schema`);
    if (schema.has('if'))
      this.apply(schema.get(this.misfit(schema.get('if'), place) ? 'else' : 'then'), place);
  }

  private string(schema: JsonObject, value: string, path: string): void {
    checkCount(schema, 'Length', [...value].length, path, 'characters');
    const pattern = schema.get('pattern');
    if (typeof pattern === 'string' && !this.matches(pattern, value))
      throw Misfit.of(path, `a match of ${pattern}`, value);
  }

  private list(schema: JsonObject, list: readonly JsonInput[], place: Place): void {
    const { path } = place;
    const items = schema.get('items');
    const [first, rest] = isList(items)
      ? [items, schema.get('additionalItems')]
      : [listed(schema.get('prefixItems')), items];
    const places = list.map((value, index) => ({ ...place, value, path: `${path}[${index}]` }));
    for (const [index, each] of places.entries()) this.apply(first[index] ?? rest, each);
    checkCount(schema, 'Items', list.length, path, 'items');
    if (schema.get('uniqueItems') === true && new Set(list.map(canonical)).size < list.length) {
      throw new Misfit(`${path} must not have an item twice`);
    }
    if (!schema.has('contains')) return;
    const count = places.filter(each => !this.misfit(schema.get('contains'), each)).length;
    checkCount(
      new Map([['minContains', new JsonNumber('1')], ...schema]),
      'Contains',
      count,
      path,
      'items that fit "contains"',
    );
  }

  private object(schema: JsonObject, object: JsonObject, place: Place): void {
    const { path } = place;
    const need = (names: JsonInput | undefined): void => {
      const missing = isList(names) ? names.find(name => !object.has(String(name))) : undefined;
      if (missing !== undefined) throw new Misfit(`${path}.${missing} is missing`);
    };
    for (const [name, value] of object) {
      const own = members(schema.get('properties')).get(name);
      const rules = [...members(schema.get('patternProperties'))].flatMap(([pattern, rule]) =>
        this.matches(pattern, name) ? [rule] : [],
      );
      if (own !== undefined) rules.push(own);
      const inner = { ...place, value, path: `${path}.${name}` };
      for (const rule of rules.length > 0 ? rules : [schema.get('additionalProperties')])
        this.apply(rule, inner);
      this.apply(schema.get('propertyNames'), { ...place, value: name, path: `a name in ${path}` });
      for (const keyword of ['dependencies', 'dependentRequired', 'dependentSchemas']) {
        const dependency = members(schema.get(keyword)).get(name);
        if (isList(dependency)) need(dependency);
        else if (dependency !== undefined) this.apply(dependency, place);
      }
    }
    need(schema.get('required'));
    checkCount(schema, 'Properties', object.size, path, 'members');
  }

  private matches(pattern: string, text: string): boolean {
    const compiled = this.patterns.get(pattern) ?? compiledPattern(pattern);
    if (compiled === undefined) throw new Uncheckable(`the pattern ${pattern}`);
    this.patterns.set(pattern, compiled);
    return compiled.matcher(text).find();
  }
}

/** A value has reached a rule of its schema that cannot be checked. */
export class Uncheckable extends MalformedError {
  readonly rule: string;

  constructor(rule: string) {
    super(`its schema has ${rule}, which Odradek cannot check. Write it with a serializer of your own`);
    this.rule = rule;
  }
}

function listed(value: JsonInput | undefined): readonly JsonInput[] {
  return value === undefined ? [] : isList(value) ? value : [value];
}

function members(value: JsonInput | undefined): JsonObject {
  return isObject(value) ? value : new Map();
}

function draftOf(schema: JsonInput | undefined): number | undefined {
  const url = isObject(schema) ? schema.get('$schema') : undefined;
  if (typeof url !== 'string') return undefined;
  return Number(/draft[-/](0[467]|2019|2020)/.exec(url)?.[1] ?? ANY_DRAFT);
}

/** The schema without the keywords that its draft lacks. */
function rulesOf(schema: JsonObject, draft: number): JsonObject {
  let rules: Map<string, JsonInput> | undefined;
  for (const [keyword, since] of SINCE) {
    if (since <= draft || !schema.has(keyword)) continue;
    rules ??= new Map(schema);
    rules.delete(keyword);
  }
  return rules ?? schema;
}

function hasType(value: JsonInput, type: JsonInput, draft: number): boolean {
  // In draft 4, an integer has no point and no exponent.
  if (draft === 4 && type === 'integer') return value instanceof JsonNumber && /^-?\d+$/.test(value.text);
  if (value instanceof JsonNumber)
    return type === 'number' || (type === 'integer' && value.scaled(0) !== undefined);
  return type === (value === null ? 'null' : isList(value) ? 'array' : typeof value);
}

/** A text that is equal for equal values. */
export function canonical(value: JsonInput): string {
  if (value instanceof JsonNumber) {
    const digits = String(value.unscaled);
    const short = digits.replace(/(?<!0)0+$/, '');
    return short === '' ? '0' : `${short}e${digits.length - short.length - value.scale}`;
  }
  if (isList(value)) return `[${value.map(canonical)}]`;
  if (!isObject(value)) return JSON.stringify(value);
  return `{${Array.from(value, ([name, each]) => JSON.stringify(name) + canonical(each)).sort()}}`;
}

/** Applies the keywords `min` and `max` with this `ending`. */
function checkCount(schema: JsonObject, ending: string, count: number, path: string, noun: string): void {
  const [min, max] = ['min', 'max'].map(start => JsonNumber.of(schema.get(start + ending) ?? null)?.text);
  if (count < Number(min)) throw new Misfit(`${path} must have at least ${min} ${noun}, not ${count}`);
  if (count > Number(max)) throw new Misfit(`${path} must have at most ${max} ${noun}, not ${count}`);
}

function checkNumber(schema: JsonObject, value: JsonNumber, path: string): void {
  const rule = (keyword: string, words: string, holds: (own: bigint, limit: bigint) => boolean): void => {
    const limit = schema.get(keyword);
    if (!(limit instanceof JsonNumber)) return;
    const scale = Math.max(value.scale, limit.scale);
    if (!holds(value.scaled(scale)!, limit.scaled(scale)!))
      throw Misfit.of(path, `${words} ${limit.text}`, value);
  };
  rule('minimum', 'at least', (own, limit) => own >= limit);
  rule('maximum', 'at most', (own, limit) => own <= limit);
  // In draft 4, these two keywords are flags.
  rule(
    schema.get('exclusiveMinimum') === true ? 'minimum' : 'exclusiveMinimum',
    'above',
    (own, limit) => own > limit,
  );
  rule(
    schema.get('exclusiveMaximum') === true ? 'maximum' : 'exclusiveMaximum',
    'below',
    (own, limit) => own < limit,
  );
  rule('multipleOf', 'a multiple of', (own, limit) => limit !== 0n && own % limit === 0n);
}
