import {
  canonical,
  inputText,
  isList,
  isObject,
  type JsonInput,
  type JsonNumber,
} from '../../../../common/schemas/json-input.ts';
import { clipped, type WorkLimit } from '../../../../common/schemas/limits.ts';
import { type JsonDocuments, type Scope, SINCE } from '../../../../common/schemas/json-documents.ts';
import { JsonKeywords, refuse } from './json-keywords.ts';
import { ANYTHING, type JsonShape, NOTHING, type ReferenceShape, type TypedShape } from './json-shape.ts';

const NUMBER_BOUNDS = ['minimum', 'maximum', 'exclusiveMinimum', 'exclusiveMaximum', 'multipleOf'];
/** The keywords of each type. */
const TYPES = {
  null: { bounds: [], filters: [], others: [] },
  boolean: { bounds: [], filters: [], others: [] },
  integer: { bounds: NUMBER_BOUNDS, filters: [], others: [] },
  number: { bounds: NUMBER_BOUNDS, filters: [], others: [] },
  string: { bounds: ['minLength', 'maxLength'], filters: [], others: ['pattern'] },
  array: {
    bounds: ['minItems', 'maxItems', 'minContains', 'maxContains'],
    filters: ['contains', 'unevaluatedItems'],
    others: ['items', 'prefixItems', 'additionalItems', 'uniqueItems'],
  },
  object: {
    bounds: ['minProperties', 'maxProperties'],
    filters: ['propertyNames', 'unevaluatedProperties'],
    others: [
      ...['properties', 'patternProperties', 'additionalProperties', 'required'],
      ...['dependencies', 'dependentRequired', 'dependentSchemas'],
    ],
  },
} as const;
type TypeName = keyof typeof TYPES;

const TYPE_OF_KEYWORD = new Map<string, TypeName>(
  (['number', 'string', 'array', 'object'] as const).flatMap(type => {
    const { bounds, filters, others } = TYPES[type];
    return [...bounds, ...filters, ...others].map(keyword => [keyword, type] as const);
  }),
);
const META_SCHEMA = /^https?:\/\/json-schema\.org\//;
/** The flags, atomic groups and possessive repeats of Java's patterns, which JavaScript lacks. */
const JAVA_SYNTAX = /(?<=\()\?(?:[a-zA-Z-]{1,12}(?::|(?=\)))|>)|(?<=(?<!\\)[*+?}])\+/g;
const STEPS_PER_SHAPE = 5;
const STEPS_PER_PATTERN = 20;
const NONE = new Map<string, never>();

/** Turns the schemas that a root uses into shapes. Throws `MalformedError`. */
export class JsonParser {
  private readonly documents: JsonDocuments;
  private readonly work: WorkLimit;
  private readonly knowsAllDrafts: boolean;
  private readonly shapes = new Map<JsonInput, JsonShape>();
  /** References wait here, so that a chain of them needs no stack. */
  private readonly references: { readonly shape: ReferenceShape; readonly from: JsonKeywords }[] = [];

  constructor(documents: JsonDocuments, work: WorkLimit, knowsAllDrafts: boolean) {
    this.knowsAllDrafts = knowsAllDrafts;
    this.documents = documents;
    this.work = work;
  }

  parse(scope: Scope): JsonShape {
    const root = this.shape(scope.root, scope, '#');
    for (const { shape, from } of this.references) {
      const target = this.documents.find(shape.reference, from.scope);
      if (target !== undefined) shape.target = this.shape(target.json, target.scope, shape.reference);
      else if (!META_SCHEMA.test(shape.reference)) {
        const fault = `${clipped(shape.reference)} is neither, and the registry fetches nothing`;
        from.refuse('$ref', `a place in the schema or the name of a reference. ${fault}`);
      }
    }
    return root;
  }

  private shape(json: JsonInput, outer: Scope, path: string): JsonShape {
    if (typeof json === 'boolean') return json ? ANYTHING : NOTHING;
    if (!isObject(json)) return refuse(outer, path, 'a schema: an object, true or false') ?? ANYTHING;
    if (json.size === 0) return ANYTHING;
    let shape = this.shapes.get(json);
    if (shape !== undefined) return shape;
    const scope = this.documents.scopeOf(json, outer);
    const entries = [...json].filter(([each]) => this.knowsAllDrafts || isKnown(each, scope.draft));
    const known = entries.length === json.size ? json : new Map(entries);
    const parts = this.parts(new JsonKeywords(known, scope, path));
    shape = parts.length > 1 ? { kind: 'allOf', branches: parts } : (parts[0] ?? ANYTHING);
    this.work.spend(STEPS_PER_SHAPE + parts.length);
    this.shapes.set(json, shape);
    return shape;
  }

  /** A value must fit all of the returned shapes. */
  private parts(schema: JsonKeywords): JsonShape[] {
    const { json, scope } = schema;
    let parts: JsonShape[] = [];
    const reference = schema.text('$ref');
    if (reference !== undefined) {
      const shape: ReferenceShape = { kind: '$ref', reference, target: undefined };
      this.references.push({ shape, from: schema });
      // Up to draft 7, a reference replaces the rules beside it.
      if (scope.draft <= 7) return [shape];
      parts.push(shape);
    }
    for (const keyword of ['title', 'description', 'format']) schema.text(keyword);
    for (const values of [schema.list('enum'), json.has('const') ? [json.get('const')!] : undefined]) {
      if (values) parts.push({ kind: 'enum', values: new Map(values.map(each => [canonical(each), each])) });
    }
    if (json.has('not')) parts.push({ kind: 'not', shape: this.inner(schema, 'not')! });
    const clauses = ['if', 'then', 'else'].map(each => this.inner(schema, each));
    if (clauses[0] && (clauses[1] || clauses[2])) parts.push({ kind: 'condition' });
    for (const kind of ['allOf', 'anyOf', 'oneOf'] as const) {
      const branches = this.branches(schema, kind);
      if (branches === undefined || (kind === 'allOf' && branches.length === 0)) continue;
      // The recorded answers see through nested `allOf`s only from draft 2019-09 on.
      const isFlat =
        kind === 'allOf' && scope.draft > 7 && (branches.length > 1 || branches[0]?.kind !== '$ref');
      if (isFlat)
        parts = parts.concat(branches.flatMap(each => (each.kind === 'allOf' ? each.branches : each)));
      else parts.push({ kind, branches });
    }
    return parts.concat(this.types(schema));
  }

  /** A plain branch that is listed twice counts once. */
  private branches(schema: JsonKeywords, keyword: string): JsonShape[] | undefined {
    const list = schema.list(keyword);
    if (list === undefined) return undefined;
    const keyOf = (each: JsonInput) =>
      isObject(each) && each.size === 1 && typeof [...each.values()][0] === 'string' ? inputText(each) : each;
    return [...new Map(this.listed(schema, keyword).map((shape, at) => [keyOf(list[at]!), shape])).values()];
  }

  private types(schema: JsonKeywords): JsonShape[] {
    const given = schema.json.get('type');
    if (given === undefined) {
      const implied = new Set([...schema.json.keys()].flatMap(each => TYPE_OF_KEYWORD.get(each) ?? []));
      return [...implied].map(each => this.typed(schema, each, false));
    }
    const names = [...new Set(isList(given) ? given : [given])];
    if (!names.every((each): each is TypeName => typeof each === 'string' && Object.hasOwn(TYPES, each))) {
      return schema.refuse('type', `one of ${Object.keys(TYPES).join(', ')}, or a list of them`) ?? [];
    }
    const branches = names.map(each => this.typed(schema, each, true));
    return isList(given) ? [{ kind: 'anyOf', branches }] : branches;
  }

  private typed(schema: JsonKeywords, kind: TypeName, isTyped: boolean): JsonShape {
    this.work.spend(STEPS_PER_SHAPE);
    const bounds = present(TYPES[kind].bounds, each => boundOf(schema, each));
    const filters = present(TYPES[kind].filters, each => this.unlessOpen(schema, each));
    if (kind === 'object') return this.object(schema, { isTyped, bounds, filters });
    if (kind === 'array') {
      const isOldTuple = isList(schema.json.get('items'));
      const first = this.listed(schema, isOldTuple ? 'items' : 'prefixItems');
      const rest = this.unlessOpen(schema, isOldTuple ? 'additionalItems' : 'items');
      // Without a tuple, `"items": {}` says as little as no `items`.
      const isOpen = first.length === 0 && rest === ANYTHING;
      const isUnique = schema.flag('uniqueItems');
      return { kind, isTyped, bounds, filters, first, rest: isOpen ? undefined : rest, isUnique };
    }
    const pattern = kind === 'string' ? schema.text('pattern') : undefined;
    if (pattern !== undefined) this.checkPattern(schema, 'pattern', pattern);
    return { kind, isTyped, bounds, filters, pattern };
  }

  private object(schema: JsonKeywords, typed: TypedShape): JsonShape {
    const shapesOf = (members: JsonKeywords | undefined) =>
      present(members?.json.keys() ?? [], name => this.inner(members!, name));
    const properties = schema.members('properties');
    const patterns = shapesOf(schema.members('patternProperties'));
    for (const pattern of patterns.keys()) this.checkPattern(schema, 'patternProperties', pattern);
    const required = present(schema.names('required') ?? [], name => {
      const property = properties?.json.get(name);
      return isObject(property) && property.has('default');
    });
    // Up to draft 7, one keyword has both kinds of dependencies.
    const both = schema.members('dependencies');
    const [lists, shapes] = [
      both ?? schema.members('dependentRequired'),
      both ?? schema.members('dependentSchemas'),
    ];
    const isNames = (name: string) => isList(both?.json.get(name));
    return {
      kind: 'object',
      properties: shapesOf(properties),
      patterns,
      rest: this.unlessOpen(schema, 'additionalProperties'),
      required,
      dependentNames: present(lists?.json.keys() ?? [], name =>
        both && !isNames(name) ? undefined : new Set(lists!.names(name)),
      ),
      dependentShapes: present(shapes?.json.keys() ?? [], name =>
        isNames(name) ? undefined : this.inner(shapes!, name),
      ),
      ...typed,
    };
  }

  /** Checks only the syntax: the registry never runs a pattern on JavaScript's engine. */
  private checkPattern(schema: JsonKeywords, keyword: string, pattern: string): void {
    if (!schema.scope.isChecked) return;
    this.work.spend(STEPS_PER_PATTERN + pattern.length / 4);
    try {
      new RegExp(pattern.replace(JAVA_SYNTAX, ''));
    } catch {
      schema.refuse(keyword, `a regular expression, which ${clipped(pattern)} is not`);
    }
  }

  private inner({ json, scope, path }: JsonKeywords, key: string): JsonShape | undefined {
    return json.has(key) ? this.shape(json.get(key)!, scope, `${path}/${key}`) : undefined;
  }

  private unlessOpen(schema: JsonKeywords, keyword: string): JsonShape | undefined {
    return schema.json.get(keyword) === true ? undefined : this.inner(schema, keyword);
  }

  private listed(schema: JsonKeywords, keyword: string): JsonShape[] {
    const list = schema.list(keyword) ?? [];
    return list.map((each, at) => this.shape(each, schema.scope, `${schema.path}/${keyword}/${at}`));
  }
}

function isKnown(keyword: string, draft: number): boolean {
  if (draft > 7) return keyword !== 'dependencies';
  return !(SINCE[keyword === 'then' || keyword === 'else' ? 'if' : keyword]! > draft);
}

/** In draft 4, `exclusiveMinimum` is a flag of `minimum`. */
function boundOf(schema: JsonKeywords, keyword: string): JsonNumber | undefined {
  const isFlag = schema.scope.draft === 4 || (!schema.scope.isChecked && schema.json.get(keyword) === true);
  if (!isFlag || !keyword.startsWith('exclusive')) return schema.number(keyword);
  return schema.flag(keyword) ? schema.number(keyword.replace('exclusiveM', 'm')) : undefined;
}

/** The keys that have a value, with their values. */
function present<T>(keys: Iterable<string>, valueAt: (key: string) => T | undefined): ReadonlyMap<string, T> {
  let values: Map<string, T> | undefined;
  for (const key of keys) {
    const value = valueAt(key);
    if (value !== undefined) values = (values ?? new Map()).set(key, value);
  }
  return values ?? NONE;
}
