import { isAlias, isMap, isScalar, LineCounter, parseAllDocuments, type ParsedNode } from 'yaml';
import type { FileProblem, Place } from '../file-problem.ts';

/** The data of a YAML document or a JSON file, with the line of each value. */
export interface PlacedDocument {
  /** Objects have no prototype. */
  readonly data: unknown;
  readonly place: Place;
  /** The place of a field or an item of an object or a list in `data`. */
  placeOf(parent: object, key: string | number): Place;
  /** The exact digits of a field that is an integer. A number holds only 53 of its bits. */
  digitsOf(parent: object, key: string): string | undefined;
}

/** The limit on the values of all files, with their aliases expanded. */
const EXPANDED_MAX = 1_000_000;
/** A string counts as one more value for each of these many characters. */
const CHARACTERS_PER_VALUE = 16;
/** The format needs six levels. */
const DEPTH_MAX = 32;
const MERGE_KEY = '<<';

const PARSER_OPTIONS = {
  // Only the types of JSON, whatever tags and directives a file has.
  schema: 'core',
  resolveKnownTags: false,
  intAsBigInt: true,
  // The conversion merges maps, and finds repeated keys in linear time.
  merge: false,
  uniqueKeys: false,
  // Pretty errors would quote the line, which may have a password by mistake.
  prettyErrors: false,
} as const;

interface Origin {
  readonly offset: number;
  readonly digits: string | undefined;
}

class ConversionError extends Error {
  readonly offset: number;

  constructor(node: ParsedNode, message: string) {
    super(message);
    this.offset = node.range[0];
  }
}

/** The data of a node. An alias shares it with its anchor, and counts its whole size again. */
interface Converted {
  readonly data: unknown;
  readonly digits?: string | undefined;
  readonly size: number;
}

/**
 * Parses the files of one run. JSON is parsed as YAML, of which it is a subset. The library's own conversion keeps no
 * lines, and its limit on aliases would refuse 200 topics that share one configuration.
 */
export class YamlReader {
  private readonly origins = new WeakMap<object, Map<string, Origin>>();
  private anchors = new Map<string, Converted>();
  private expanded = 0;

  /** Returns the documents that are not empty, and adds the errors of the others to `problems`. */
  read(file: string, text: string, problems: FileProblem[]): PlacedDocument[] {
    const lineCounter = new LineCounter();
    const at = (offset: number): Place => ({ file, line: Math.max(1, lineCounter.linePos(offset).line) });
    const documents = parseAllDocuments(text, { ...PARSER_OPTIONS, lineCounter });
    return documents.flatMap(({ contents, errors, warnings }): PlacedDocument[] => {
      // The errors after the first one are mostly its consequences. A warning is about a tag that has no meaning here.
      const [error] = [...errors, ...warnings];
      if (error !== undefined) {
        problems.push({ place: at(error.pos[0]), message: withoutSource(error.message) });
        return [];
      }
      try {
        this.anchors = new Map();
        const { data } = this.convert(contents, 0);
        if (data === null) return [];
        const originOf = (parent: object, key: string | number) => this.origins.get(parent)?.get(String(key));
        const place = at(contents!.range[0]);
        const placeOf = (parent: object, key: string | number): Place => {
          const origin = originOf(parent, key);
          return origin === undefined ? place : at(origin.offset);
        };
        return [{ data, place, placeOf, digitsOf: (parent, key) => originOf(parent, key)?.digits }];
      } catch (thrown) {
        if (!(thrown instanceof ConversionError)) throw thrown;
        problems.push({ place: at(thrown.offset), message: thrown.message });
        return [];
      }
    });
  }

  private convert(node: ParsedNode | null, depth: number): Converted {
    if (node === null) return { data: null, size: 1 };
    if (depth > DEPTH_MAX)
      throw new ConversionError(node, `the values are nested more than ${DEPTH_MAX} levels deep`);
    const before = this.expanded;
    let converted: Omit<Converted, 'size'>;
    if (isAlias(node)) {
      const anchored = this.anchors.get(node.source);
      if (anchored === undefined)
        throw new ConversionError(
          node,
          'this alias has no anchor before it. Put a text that begins with * in quotes',
        );
      this.count(node, anchored.size);
      return anchored;
    }
    this.count(node, 1);
    if (isScalar(node)) {
      const { value, source } = node;
      this.count(node, Math.floor(source.length / CHARACTERS_PER_VALUE));
      converted =
        typeof value === 'bigint' ? { data: Number(value), digits: String(value) } : { data: value };
    } else if (isMap(node)) converted = { data: this.objectOf(node.items, depth) };
    else converted = { data: this.listOf(node.items as ParsedNode[], depth) };
    const result = { ...converted, size: this.expanded - before };
    if (node.anchor !== undefined) this.anchors.set(node.anchor, result);
    return result;
  }

  private listOf(items: readonly ParsedNode[], depth: number): unknown[] {
    const list = items.map(item => this.convert(item, depth + 1).data);
    this.origins.set(
      list,
      new Map(items.map(({ range }, index) => [String(index), { offset: range[0], digits: undefined }])),
    );
    return list;
  }

  private objectOf(pairs: readonly { key: ParsedNode; value: ParsedNode | null }[], depth: number): object {
    const object: Record<string, unknown> = Object.create(null);
    const origins = new Map<string, Origin>();
    const merged: object[] = [];
    for (const { key, value } of pairs) {
      if (!isScalar(key)) throw new ConversionError(key, 'the name of a field must be a text');
      const name = key.source;
      this.count(key, Math.floor(name.length / CHARACTERS_PER_VALUE));
      const { data, digits } = this.convert(value, depth + 1);
      if (name === MERGE_KEY) {
        for (const source of [data].flat()) {
          if (typeof source !== 'object' || source === null || Array.isArray(source))
            throw new ConversionError(key, `${MERGE_KEY} must be followed by a map, or a list of maps`);
          merged.push(source);
        }
        continue;
      }
      if (origins.has(name)) throw new ConversionError(key, `${name} is given twice`);
      object[name] = data;
      origins.set(name, { offset: key.range[0], digits });
    }
    for (const source of merged) {
      for (const [name, origin] of this.origins.get(source) ?? []) {
        if (origins.has(name)) continue;
        object[name] = (source as Record<string, unknown>)[name];
        origins.set(name, origin);
      }
    }
    this.origins.set(object, origins);
    return object;
  }

  private count(node: ParsedNode, values: number): void {
    this.expanded += values;
    if (this.expanded > EXPANDED_MAX)
      throw new ConversionError(
        node,
        `with their aliases expanded, the files have more than ${EXPANDED_MAX} values`,
      );
  }
}

/** Some messages of the library end with the text or the escape sequence that it could not parse. */
function withoutSource(message: string): string {
  return message.replace(/(?<=[a-z]): .*| \\.*/s, '');
}
