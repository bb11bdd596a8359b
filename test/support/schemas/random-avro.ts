import { SimRandom } from '../runtime/sim-random.ts';

const PRIMITIVES = ['null', 'boolean', 'int', 'long', 'float', 'double', 'bytes', 'string'];
const NAMED = ['record', 'record', 'enum', 'fixed'];
const TEXTS = ['plain', 'Größe "in" €', 'line\nbreak \u001f\u007f', '</a> /* b */ \\u000a 😀', ''].map(each =>
  JSON.stringify(each),
);
const NUMBERS = ['0', '-0', '-0.0', '1.50', '1e2', '12345678.9', '0.00012', '9007199254740993', '2.5E-9'];
const VALUES = [...TEXTS, ...NUMBERS, 'null', '{"z": [1.0, true], "a": {}}'];

/** JSON text, so that numbers keep their form. */
type Json = string;

/**
 * Two Avro schemas that differ in a few places. Each choice is drawn by the name of its place, so another choice at
 * one place changes nothing elsewhere. Some of the schemas are invalid.
 */
export function randomAvroPair(seed: number): [string, string] {
  const rate = new SimRandom(seed).pick([0.04, 0.1, 0.2]);
  return [new RandomAvro(seed, 0).root(), new RandomAvro(seed, rate).root()];
}

class RandomAvro {
  private readonly seed: number;
  private readonly changeRate: number;
  /** The full names that are defined so far. */
  private readonly defined: string[] = [];

  constructor(seed: number, changeRate: number) {
    this.seed = seed;
    this.changeRate = changeRate;
  }

  root(): Json {
    return this.type('', '', 0, this.pick('root', ['record', 'record', 'record', 'union', 'array', 'enum']))
      .json;
  }

  private draw(place: string): number {
    const random = new SimRandom(this.seed, place);
    const usual = random.next();
    return random.chance(this.changeRate) ? random.next() : usual;
  }

  private pick<T>(place: string, values: readonly T[]): T {
    return values[Math.floor(this.draw(place) * values.length)]!;
  }

  private oneIn(place: string, count: number): boolean {
    return this.draw(place) * count < 1;
  }

  private some<T>(place: string, values: readonly T[]): T[] {
    const chosen = values.filter(each => this.oneIn(`${place} ${each}`, 2));
    return this.oneIn(`${place} reversed`, 2) ? chosen.reverse() : chosen;
  }

  private object(place: string, members: Record<string, Json | false>): Json {
    const rare = (key: string, values: readonly Json[]) =>
      this.oneIn(`${place} has ${key}`, 8) && this.pick(`${place} ${key}`, values);
    const extra = {
      doc: rare('doc', TEXTS),
      owner: rare('owner', VALUES),
    };
    const entries = Object.entries({ ...members, ...extra }).filter(([, value]) => value !== false);
    if (this.oneIn(`${place} keys reversed`, 3)) entries.reverse();
    return `{${entries.map(([key, value]) => `"${key}": ${value}`).join(', ')}}`;
  }

  /** Returns a type and a value for its default. */
  private type(place: string, namespace: string, depth: number, given?: string): { json: Json; value: Json } {
    const nested = depth < 3 ? [...NAMED, 'array', 'map', 'union', 'union', 'union'] : [];
    const kind = given ?? this.pick(`${place} kind`, [...PRIMITIVES, ...nested, 'name', 'name']);
    if (kind === 'union') {
      const kinds = this.some(`${place} branches`, ['null', 'first', 'second', 'record']);
      const branches = kinds.map(each => {
        const free = this.pick(`${place}|${each}`, [
          ...PRIMITIVES.slice(1),
          ...NAMED,
          'array',
          'map',
          'name',
        ]);
        return this.type(
          `${place}|${each}`,
          namespace,
          depth + 1,
          ['null', 'record'].includes(each) ? each : free,
        );
      });
      const hasValues = branches.length > 0 && branches.every(each => each.value !== '');
      const value = hasValues
        ? this.pick(`${place} value`, branches).value
        : kinds.includes('null')
          ? 'null'
          : '';
      return { json: `[${branches.map(each => each.json)}]`, value };
    }
    if (kind === 'array' || kind === 'map') {
      const { json, value } = this.type(`${place}[]`, namespace, depth + 1);
      return {
        json: this.object(place, { type: `"${kind}"`, [kind === 'array' ? 'items' : 'values']: json }),
        value: kind === 'array' ? `[${value}]` : `{"key": ${value}}`,
      };
    }
    if (NAMED.includes(kind)) return this.named(place, namespace, depth, kind);
    if (kind !== 'name') return this.primitive(place, kind);
    if (this.defined.length === 0) return this.primitive(place, 'int');
    const name = this.pick(`${place} name`, this.defined);
    const isShort = name.startsWith(`${namespace}.`) && this.oneIn(`${place} short`, 2);
    return { json: `"${isShort ? name.split('.').at(-1) : name}"`, value: '' };
  }

  private primitive(place: string, kind: string): { json: Json; value: Json } {
    const values: Record<string, Json[]> = {
      null: ['null'],
      boolean: ['true'],
      int: ['0', '-2147483648'],
      long: ['7', '9223372036854775807'],
      float: NUMBERS,
      double: NUMBERS,
    };
    const value = this.pick(`${place} value`, values[kind] ?? ['"text"', '"\\u00ff"']);
    if (!this.oneIn(`${place} object`, 4)) return { json: `"${kind}"`, value };
    return { json: this.object(place, { type: `"${kind}"`, ...this.logical(place) }), value };
  }

  private logical(place: string): Record<string, Json> {
    const logicalType = this.pick(`${place} logical`, [
      '',
      '"date"',
      '"uuid"',
      '"timestamp-millis"',
      '"decimal"',
    ]);
    if (logicalType !== '"decimal"') return logicalType === '' ? {} : { logicalType };
    const [precision, scale] = [
      this.pick(`${place} digits`, ['2', '4']),
      this.pick(`${place} scale`, ['0', '2']),
    ];
    return { logicalType, precision, scale };
  }

  private named(place: string, outer: string, depth: number, kind: string): { json: Json; value: Json } {
    const stem = `T${new SimRandom(this.seed, place).below(60)}`;
    const name = stem + this.pick(`${place} suffix`, ['', '', 'b']);
    const own = this.pick(`${place} namespace`, [undefined, undefined, '', 'a', 'a.b']);
    const namespace = own ?? outer;
    const fullName = namespace === '' ? name : `${namespace}.${name}`;
    const isDotted = this.oneIn(`${place} dotted`, 4) && namespace !== '';
    const aliases = this.some(`${place} aliases`, [stem, `${stem}b`, `a.${stem}`]);
    const head = {
      type: `"${kind}"`,
      name: `"${isDotted ? fullName : name}"`,
      namespace: !isDotted && own !== undefined && `"${own}"`,
      aliases: this.oneIn(`${place} has aliases`, 2) && JSON.stringify(aliases),
    };
    this.defined.push(fullName);
    if (kind === 'fixed') {
      const size = this.pick(`${place} size`, ['2', '16']);
      return { json: this.object(place, { ...head, size, ...this.logical(place) }), value: '"ab"' };
    }
    if (kind === 'enum') {
      const symbols = JSON.stringify(['A', ...this.some(`${place} symbols`, ['B', 'C', 'D'])]);
      const fallback = this.oneIn(`${place} default`, 3) && '"A"';
      return { json: this.object(place, { ...head, symbols, default: fallback }), value: '"A"' };
    }
    const fields = this.some(`${place} fields`, depth < 1 ? ['a', 'b', 'c', 'd', 'e'] : ['a', 'b']).map(
      each => this.field(`${place}.${each}`, namespace, depth, each),
    );
    return {
      json: this.object(place, { ...head, fields: `[${fields.map(each => each.json)}]` }),
      value: `{${fields.map(each => `"${each.name}": ${each.value}`)}}`,
    };
  }

  private field(place: string, namespace: string, depth: number, stem: string) {
    const { json: type, value } = this.type(place, namespace, depth + 1);
    const name = stem + this.pick(`${place} renamed`, ['', '', '2']);
    const aliases = [stem, `${stem}2`, this.oneIn(`${place} alias`, 12) ? 'a' : 'old'];
    const fallback = this.oneIn(`${place} wrong`, 100) ? '1.5' : value;
    const json = this.object(`${place} field`, {
      name: `"${name}"`,
      type,
      // A value has a gap where it would need a type that is given by its name.
      default: this.oneIn(`${place} has default`, 2) && !/^$|: [,}]|\[\]/.test(fallback) && fallback,
      aliases: this.oneIn(`${place} aliased`, 3) && JSON.stringify(aliases.filter(each => each !== name)),
      order: this.oneIn(`${place} ordered`, 8) && this.pick(`${place} order`, ['"ascending"', '"IGNORE"']),
    });
    return { name, json, value };
  }
}
