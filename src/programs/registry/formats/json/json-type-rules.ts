import type { RE2JS } from 're2js';
import type { JsonNumber } from '../../../../common/schemas/json-input.ts';
import { compiledPattern } from '../../../../common/schemas/json-patterns.ts';
import type { Finding } from '../comparison.ts';
import { clipped, type WorkLimit } from '../../../../common/schemas/limits.ts';
import {
  ANYTHING,
  type ArrayShape,
  type JsonShape,
  NOTHING,
  type ObjectShape,
  type ScalarShape,
} from './json-shape.ts';

type Findings = Iterable<Finding<JsonShape>>;
type Typed = ScalarShape | ArrayShape | ObjectShape;

/** Compiling one instruction of a pattern costs about as much as this many steps. */
const STEPS_PER_INSTRUCTION = 5;
/** Compiling a class of Unicode, or ignoring the case of letters, costs about as much as this many steps. */
const STEPS_PER_TABLE = 500;

/** The rules for two shapes of one type. */
export class JsonTypeRules {
  private readonly work: WorkLimit;
  private readonly patterns = new Map<string, RE2JS | undefined>();

  constructor(work: WorkLimit) {
    this.work = work;
  }

  *findings(reader: Typed, writer: Typed): Findings {
    if (reader.isTyped && !writer.isTyped) yield added(`the type ${reader.kind}`);
    for (const [keyword, own] of reader.bounds) {
      const other = writer.bounds.get(keyword);
      if (other === undefined) yield added(`${keyword} ${clipped(own.text)}`);
      else if (!this.covers(keyword, own, other)) {
        const way = keyword === 'multipleOf' ? 'a divisor of it' : /min/i.test(keyword) ? 'less' : 'more';
        yield {
          problem: `the reader has ${keyword} ${clipped(own.text)}, and the writer has ${clipped(other.text)}`,
          remedy: `set the reader's ${keyword} to ${clipped(other.text)} or ${way}`,
        };
      }
    }
    for (const [keyword, own] of reader.filters) {
      const other = writer.filters.get(keyword);
      yield other === undefined ? added(keyword) : { step: `(${keyword})`, reader: own, writer: other };
    }
    if (reader.kind === 'array') yield* this.items(reader, writer as ArrayShape);
    else if (reader.kind === 'object') {
      yield* this.properties(reader, writer as ObjectShape);
      yield* this.demands(reader, writer as ObjectShape);
    } else if (reader.pattern !== undefined) {
      const { pattern } = writer as ScalarShape;
      if (pattern === undefined) yield added(`the pattern ${clipped(reader.pattern)}`);
      else if (pattern !== reader.pattern) {
        yield {
          problem: `the reader has the pattern ${clipped(reader.pattern)}, and the writer has ${clipped(pattern)}`,
          remedy: "keep the writer's pattern in the reader, or leave it out",
        };
      }
    }
  }

  /** Whether the reader's number allows all that the writer's number allows. */
  private covers(keyword: string, reader: JsonNumber, writer: JsonNumber): boolean {
    this.work.spend(1 + (reader.text.length >> 4));
    if (reader.text === writer.text) return true;
    this.work.spend(Math.abs(reader.scale - writer.scale) + (writer.text.length >> 4));
    const scale = Math.max(reader.scale, writer.scale);
    const [own, other] = [reader.scaled(scale)!, writer.scaled(scale)!];
    if (keyword === 'multipleOf') return own === other || (own !== 0n && other % own === 0n);
    return /min/i.test(keyword) ? own <= other : own >= other;
  }

  private *items(reader: ArrayShape, writer: ArrayShape): Findings {
    if (reader.isUnique && !writer.isUnique) yield added('uniqueItems');
    for (let at = 0; at < Math.max(reader.first.length, writer.first.length); at++) {
      yield member(`[${at}]`, 'item', reader.first[at] ?? reader.rest, writer.first[at] ?? writer.rest);
    }
    yield rest('[]', reader.first.length > 0 ? 'further items' : 'items', reader.rest, writer.rest);
  }

  private *properties(reader: ObjectShape, writer: ObjectShape): Findings {
    for (const [name, own] of reader.properties) {
      for (const other of this.shapesOf(writer, name)) yield member(`.${name}`, 'property', own, other);
    }
    for (const [name, other] of writer.properties) {
      if (reader.properties.has(name)) continue;
      for (const own of this.shapesOf(reader, name)) yield member(`.${name}`, 'property', own, other);
    }
    yield rest('.*', 'additional properties', reader.rest, writer.rest);
  }

  private *demands(reader: ObjectShape, writer: ObjectShape): Findings {
    for (const [name, hasDefault] of reader.required) {
      this.work.spend();
      if (hasDefault || writer.required.has(name)) continue;
      yield {
        step: `.${name}`,
        problem: 'the reader requires this property, and the writer does not',
        remedy: 'make it optional in the reader, or give it a default there',
      };
    }
    for (const [name, needed] of reader.dependentNames) {
      this.work.spend(1 + needed.size);
      for (const each of needed) {
        if (writer.dependentNames.get(name)?.has(each)) continue;
        yield added(`a dependency of ${clipped(name)} on ${clipped(each)}`);
      }
    }
    for (const [name, own] of reader.dependentShapes) {
      const other = writer.dependentShapes.get(name);
      yield other === undefined
        ? added(`a schema that depends on ${clipped(name)}`)
        : { reader: own, writer: other };
    }
  }

  /** The shapes that an object gives a property. A pattern that RE2 cannot run may match or not. */
  private shapesOf(object: ObjectShape, name: string): (JsonShape | undefined)[] {
    const own = object.properties.get(name);
    if (own !== undefined) return [own];
    const shapes: JsonShape[] = [];
    let isMatched = false;
    for (const [pattern, shape] of object.patterns) {
      const matches = this.matches(pattern, name);
      if (matches !== false) shapes.push(shape);
      isMatched ||= matches === true;
    }
    return isMatched ? shapes : [...shapes, object.rest];
  }

  private matches(pattern: string, name: string): boolean | undefined {
    if (!this.patterns.has(pattern)) {
      this.work.spend(compilingSteps(pattern));
      this.patterns.set(pattern, compiledPattern(pattern));
    }
    const compiled = this.patterns.get(pattern);
    this.work.spend(5 + ((compiled?.programSize() ?? 0) * name.length) / 4);
    return compiled?.matcher(name).find();
  }
}

/** An estimate. A counted repeat is compiled to that many copies, of which RE2 allows 1,000. */
function compilingSteps(pattern: string): number {
  let copies = 1;
  for (const [count] of pattern.matchAll(/\d{1,4}(?=,?\})/g))
    copies = Math.min(copies * (Number(count) || 1), 1000);
  const tables = pattern.split(/\\p|\(\?[a-z]{0,4}i/i).length;
  return STEPS_PER_INSTRUCTION * pattern.length * copies + STEPS_PER_TABLE * tables;
}

function added(rule: string): Finding<JsonShape> {
  return { problem: `the reader has ${rule}, and the writer does not`, remedy: 'leave it out of the reader' };
}

/** Compares a property or an item. Its shape is `undefined` if the schema leaves it open. */
function member(
  step: string,
  noun: 'property' | 'item',
  reader: JsonShape = ANYTHING,
  writer: JsonShape | undefined,
): Finding<JsonShape> {
  if (reader === NOTHING && writer !== NOTHING) {
    return {
      step,
      problem: `the writer allows this ${noun}, and the reader forbids it`,
      remedy: `keep the ${noun} in the reader; it may be optional`,
    };
  }
  if (writer !== undefined || reader === ANYTHING || reader.kind === '$ref' || 'branches' in reader) {
    return { step, reader, writer: writer ?? ANYTHING };
  }
  const closing = noun === 'property' ? 'with "additionalProperties": false' : 'that forbids further items';
  return {
    step,
    problem: `the reader restricts this ${noun}, and the writer leaves it open for any value`,
    remedy: `give it the schema {} in the reader; only a writer ${closing} lets readers add a typed ${noun}`,
  };
}

/** Compares the members that have no schema of their own. Even the schema `{}` counts as a restriction. */
function rest(
  step: string,
  members: string,
  reader: JsonShape | undefined,
  writer: JsonShape | undefined,
): Finding<JsonShape> {
  if (reader === undefined || writer === NOTHING || (writer !== undefined && reader !== NOTHING)) {
    return { step, reader: reader ?? ANYTHING, writer: writer ?? ANYTHING };
  }
  return {
    step,
    problem: `the writer allows ${members}, and the reader ${reader === NOTHING ? 'forbids' : 'has a schema for'} them`,
    remedy: `allow ${members} in the reader as the writer does`,
  };
}
