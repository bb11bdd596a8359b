import { MalformedError } from '../base/bytes/byte-reader.ts';
import { JsonDocuments, type Scope, SINCE, type Target } from './json-documents.ts';
import { type ExactRule, exactRuleOf } from './json-exact-rules.ts';
import { type Pattern, runnablePattern } from './json-patterns.ts';
import { clipped, WorkLimit } from './limits.ts';
import type { SchemaSource } from './schema-source.ts';
import { isList, isObject, type JsonInput, JsonNumber, type JsonObject } from './json-input.ts';
import { withoutEscapes } from './exact-json.ts';

/** A schema that names no draft has the keywords of all. */
const ANY_DRAFT = Number.POSITIVE_INFINITY;
const COUNT = /^m(in|ax)(Length|Items|Properties|Contains)$/;
const SUBSCHEMA = /^(not|propertyNames|additionalProperties|unevaluated(Properties|Items))$/;
/** ajv repeats the path of a rule in the code of each error, so a rule with a longer path gets its own function. */
const PATH_LENGTH_MAX = 200;
/** ajv nests the code of each rule in that of the rule before it, so longer lists are split. */
const WIDTH_MAX = 50;
const PATTERN_MIB_MAX = 256;

type Rules = boolean | Record<string, unknown>;

/** The surroundings of a part of a schema. */
interface Place {
  readonly scope: Scope;
  /** 4, 6, 7, 2019 or 2020. */
  readonly draft: number;
  /** The scopes on the way here in which a dynamic reference can end, the outermost first. */
  readonly dynamic: readonly Scope[];
  readonly pathLength: number;
}

/**
 * A schema of any draft with its references, as one document of the draft 2020-12 for ajv. ajv trusts its schemas and
 * generates code from them. So it gets only known keywords with values of the right type, and no id or address.
 * `JsonSchema` defines the keywords `step`, `exact` and `uncheckable`.
 */
export class JsonTranslation {
  readonly root: object;
  readonly exactRules: ExactRule[] = [];
  readonly patterns = new Map<string, Pattern>();
  patternBytes = 0;
  /** The rules that cannot be checked, as "the $ref other.json". */
  readonly uncheckable: string[] = [];
  readonly hasUnevaluated: boolean;
  /** It may name a property such as `toString`, so ajv must take the time to test that properties are not inherited. */
  readonly hasInheritedNames: boolean;
  private readonly work = WorkLimit.steps('compiling the schema');
  private readonly documents = new JsonDocuments(WorkLimit.steps('resolving its references'));
  private readonly uses: ReadonlySet<string>;
  private readonly definitions: (() => Rules)[] = [];
  private readonly references = new Map<JsonInput, Map<string, Rules>>();

  /** `sources` are the references, and last the schema. Throws `MalformedError`. */
  constructor(sources: readonly SchemaSource[]) {
    const scope = this.documents.addAll(sources);
    const rare = /(?<=")(unevaluated\w+|contains|\$\w+Ref)(?="\s*:)/g;
    const all = sources.map(({ text }) => withoutEscapes(text)).join();
    this.uses = new Set(all.match(rare));
    this.hasInheritedNames = Object.getOwnPropertyNames(Object.prototype).some(each => all.includes(each));
    this.hasUnevaluated = this.uses.has('unevaluatedProperties') || this.uses.has('unevaluatedItems');
    const root = this.referenceTo(scope.root, { scope, draft: ANY_DRAFT, dynamic: [], pathLength: 0 });
    const $defs: Record<number, Rules> = {};
    // The loop also visits the definitions that it adds.
    for (const [index, make] of this.definitions.entries()) $defs[index] = counted(make());
    this.root = { allOf: [root], $defs };
  }

  private defined(make: () => Rules): Rules {
    return { $ref: `#/$defs/${this.definitions.push(make) - 1}` };
  }

  private referenceTo(json: JsonInput, place: Place): Rules {
    const known = this.references.get(json) ?? new Map<string, Rules>();
    const key = [place.draft, ...place.dynamic.map(each => each.address)].join(' ');
    this.work.spend(key.length >> 6);
    const rules = known.get(key) ?? this.defined(() => this.rules(json, { ...place, pathLength: 0 }));
    this.references.set(json, known.set(key, rules));
    return rules;
  }

  private rules(json: JsonInput | undefined, outer: Place, name = ''): Rules {
    this.work.spend();
    if (!isObject(json)) return json !== false;
    const pathLength = outer.pathLength + 'properties'.length + name.length;
    if (pathLength > PATH_LENGTH_MAX) return this.referenceTo(json, outer);
    const scope = this.documents.scopeOf(json, outer.scope);
    const isDynamic =
      this.uses.has('$recursiveRef') || (this.uses.has('$dynamicRef') && scope.anchors.size > 0);
    const dynamic = isDynamic ? [...new Set([...outer.dynamic, scope])] : outer.dynamic;
    const place = { scope, draft: draftOf(json) ?? outer.draft, dynamic, pathLength };
    const schema = new Map([...json].filter(([keyword]) => !(SINCE[keyword]! > place.draft)));
    const references = ['$ref', '$dynamicRef', '$recursiveRef'].flatMap(each =>
      this.follow(each, schema.get(each), place),
    );
    // Up to draft 7, a reference replaces the rules beside it.
    return place.draft <= 7 && references.length > 0
      ? references[0]!
      : this.keywords(schema, references, place);
  }

  private follow(keyword: string, reference: JsonInput | undefined, place: Place): Rules[] {
    if (typeof reference !== 'string') return [];
    let target = this.documents.find(reference, place.scope);
    if (target === undefined) return [this.refused(`the ${keyword} ${clipped(reference)}`)];
    const fragment = reference.split('#')[1] ?? '';
    const isAnchor = (each?: Target) =>
      members(each?.json).get(keyword.replace('Ref', 'Anchor')) === (fragment || true);
    if (keyword !== '$ref' && isAnchor(target)) {
      const offers = place.dynamic.map(scope => ({ scope, json: scope.anchors.get(fragment) ?? scope.root }));
      target = offers.find(isAnchor) ?? target;
    }
    const { json, scope } = target;
    return [this.referenceTo(json, { ...place, scope, draft: draftOf(scope.root) ?? place.draft })];
  }

  private keywords(schema: JsonObject, all: Rules[], place: Place): Rules {
    const inner = (json: JsonInput | undefined): Rules => this.rules(json, place);
    const own = this.properties(schema, all, place);
    for (const [keyword, value] of schema) {
      const exact = exactRuleOf(keyword, value, schema);
      if (exact !== undefined) all.push({ exact: this.exactRules.push(exact) - 1 });
      else if (COUNT.test(keyword)) own[keyword] = JsonNumber.of(value) && Number(JsonNumber.of(value)!.text);
      else if (SUBSCHEMA.test(keyword)) own[keyword] = inner(value);
      else if (keyword === 'contains') own[keyword] = counted(inner(value));
      else if (keyword === 'pattern' && typeof value === 'string' && this.runs(value, all))
        own[keyword] = value;
      else if (keyword === 'required' && isList(value)) own[keyword] = value.map(String);
      else if (keyword === 'type') own[keyword] = listed(value).map(String);
      else if (keyword === 'allOf') for (const each of listed(value)) all.push(inner(each));
      else if (/^(any|one)Of$/.test(keyword) && listed(value).length > 0)
        own[keyword] = listed(value).map(inner).map(counted);
      else if (/^dependen(cies|tRequired|tSchemas)$/.test(keyword)) {
        for (const [name, each] of members(value)) {
          const needed = isList(each) ? { required: each.map(String) } : inner(each);
          all.push({ if: { not: { type: 'object', required: [name] } }, else: needed });
        }
      }
    }
    const [first, rest] = isList(schema.get('items'))
      ? ['items', 'additionalItems']
      : ['prefixItems', 'items'];
    if (schema.has(first)) own['prefixItems'] = listed(schema.get(first)).map(inner);
    if (schema.has(rest)) own['items'] = inner(schema.get(rest));
    if (schema.has('if')) {
      // ajv would count the members of a failed condition as evaluated. It counts none inside a `not`.
      const condition = this.referenceTo(schema.get('if')!, place);
      own['if'] = { not: { not: condition } };
      for (const clause of ['then', 'else'])
        own[clause] = {
          allOf: [clause === 'then' && this.hasUnevaluated ? condition : true, inner(schema.get(clause))],
        };
    }
    // ajv takes all items for evaluated by `contains`.
    if (schema.has('unevaluatedItems') && this.uses.has('contains'))
      all.unshift(this.refused('both contains and unevaluatedItems'));
    while (all.length > WIDTH_MAX) {
      const allOf = all.splice(0, WIDTH_MAX);
      all.push(this.defined(() => ({ allOf })));
    }
    return all.length === 0 ? own : { ...own, allOf: all };
  }

  private properties(schema: JsonObject, all: Rules[], place: Place): Record<string, unknown> {
    if (!schema.has('properties') && !schema.has('patternProperties')) return {};
    const [properties, patternProperties]: [Record<string, Rules>, Record<string, Rules>] = [{}, {}];
    const [named, patterns] = [
      members(schema.get('properties')),
      [...members(schema.get('patternProperties'))],
    ];
    for (const [name, json] of named) {
      // ajv skips this name.
      if (name === '__proto__') patterns.push(['^__proto__$', json]);
      else if (named.size <= WIDTH_MAX) properties[name] = this.rules(json, place, name);
      else {
        properties[name] = true;
        all.push({ properties: { [name]: this.rules(json, place, name) } });
      }
    }
    for (const [given, json] of patterns) {
      const pattern = given in patternProperties ? `(?:${given})` : given;
      if (this.runs(pattern, all)) patternProperties[pattern] = this.rules(json, place, pattern);
    }
    return { properties, patternProperties };
  }

  private runs(source: string, all: Rules[]): boolean {
    if (this.patterns.has(source)) return true;
    const [pattern, bytes] = runnablePattern(source);
    if ((this.patternBytes += bytes) > PATTERN_MIB_MAX * 2 ** 20)
      throw new MalformedError(`it needs over ${PATTERN_MIB_MAX} MiB for its patterns: lower their counts`);
    if (pattern === undefined) all.push(this.refused(`the pattern ${clipped(source)}`));
    else this.patterns.set(source, pattern);
    return pattern !== undefined;
  }

  private refused(rule: string): Rules {
    return { uncheckable: this.uncheckable.push(rule) - 1 };
  }
}

/** References multiply the work, and ajv keeps an error for each choice that has failed. So both count as steps. */
function counted(rules: Rules): Rules {
  return { allOf: [{ step: 0 }, rules] };
}

export function listed(value: JsonInput | undefined): readonly JsonInput[] {
  return value === undefined ? [] : isList(value) ? value : [value];
}

export function members(value: JsonInput | undefined): JsonObject {
  return isObject(value) ? value : new Map();
}

function draftOf(schema: JsonInput | undefined): number | undefined {
  const url = isObject(schema) ? schema.get('$schema') : undefined;
  if (typeof url !== 'string') return undefined;
  return Number(/draft[-/](0[467]|2019|2020)/.exec(url)?.[1] ?? ANY_DRAFT);
}
