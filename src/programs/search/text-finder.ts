import type { Decoded } from '../decoding/decoded.ts';
import { withoutEscapes } from '../../common/schemas/exact-json.ts';
import { hexOfNumber } from './header-numbers.ts';
import { partOutlines, shownOutlines } from './json-outline.ts';

/** Returns the first position at or after `from` at which a text may start, or -1. */
export type CandidateFinder = (from: number) => number;

/** The characters whose number and kind may differ between a text and the JSON that has it. */
const LAYOUT = /[ \t\r\n"{}[\]:,]+/;
const RAW_GAP = '[ \\t\\r\\n"{}[\\]:,]*';
/** Any run of the characters of {@link LAYOUT}, also escaped. */
const GAP = `${RAW_GAP}(?:\\\\(?:["nrt]|u00(?:0[9aAdD]|2[02cC]|3[aA]|[57][bBdD]))${RAW_GAP}){0,500}`;
/** Fewer hex digits would be found in binary data by chance. They count only if they are all of it. */
const HEX_PART_DIGITS_MIN = 8;

/**
 * Finds a text in records as they are stored, and as they are shown. Its patterns run on UTF-8 bytes as Latin-1, which
 * needs no decoding. The alternatives for one character never start with each other, so a pattern does not backtrack.
 */
export class TextFinder {
  readonly text: string;
  private readonly literal: (bytes: Buffer) => boolean;
  /** The text as a part of JSON with any spaces. */
  private readonly outlines: readonly ((bytes: Buffer) => boolean)[];
  /** The text, if it may be the hex of binary data. */
  private readonly hex: string | undefined;
  /** Matches wherever the text may be: with any escapes of JSON, other spaces, or as the bytes of its hex or number. */
  private readonly anySpelling: RegExp;

  constructor(text: string, ignoresCase: boolean) {
    const literalOf = (wanted: string): ((bytes: Buffer) => boolean) => {
      const own = Buffer.from(wanted);
      if (!ignoresCase) return bytes => bytes.includes(own);
      const anyCase = new RegExp(patternOf(wanted, true, asItIs));
      return bytes => anyCase.test(bytes.toString('latin1'));
    };
    this.text = text;
    this.literal = literalOf(text);
    this.outlines = partOutlines(text).map(literalOf);
    const folded = ignoresCase ? text.toLowerCase() : text;
    this.hex = /^[\da-f]{4,}$/.test(folded) ? folded : undefined;
    const pieces = this.outlines.length === 0 ? [text] : text.split(LAYOUT).filter(piece => piece !== '');
    const patterns = (text.includes('\\') ? [jsonSpellings, asItIs] : [jsonSpellings]).map(spell =>
      pieces.map(piece => patternOf(piece, ignoresCase, spell)).join(GAP),
    );
    // Hex may begin and end in the middle of a byte.
    const starts = this.hex === undefined ? [] : text.length < HEX_PART_DIGITS_MIN ? [0] : [0, 1];
    for (const start of starts) patterns.push(`\\x${text.slice(start).match(/../g)!.join('\\x')}`);
    const number = hexOfNumber(text);
    if (number !== undefined) patterns.push(number.replace(/../g, '\\x$&'));
    this.anySpelling = new RegExp(patterns.join('|'), 'g');
  }

  /** The finder for the bytes of a batch. It misses no place of the text in records that are text or JSON. */
  candidatesIn(data: Buffer): CandidateFinder {
    const text = data.toString('latin1');
    return from => {
      this.anySpelling.lastIndex = from;
      return this.anySpelling.exec(text)?.index ?? -1;
    };
  }

  /** Cuts a shown text around the first place of the text, in any spelling; `undefined` if it has no such place. */
  splitAtMatch(shown: string): [before: string, match: string, after: string] | undefined {
    const bytes = Buffer.from(shown);
    this.anySpelling.lastIndex = 0;
    const found = this.anySpelling.exec(bytes.toString('latin1'));
    if (found === null) return undefined;
    const [start, end] = [found.index, found.index + found[0].length];
    return [
      bytes.toString('utf8', 0, start),
      bytes.toString('utf8', start, end),
      bytes.toString('utf8', end),
    ];
  }

  isInBytes(bytes: Buffer | null): boolean {
    return bytes !== null && this.literal(bytes);
  }

  /** Whether the text is in the hex of the bytes. */
  isInHexOf(bytes: Buffer): boolean {
    const { hex } = this;
    if (hex === undefined || (hex.length < HEX_PART_DIGITS_MIN && hex.length !== 2 * bytes.length))
      return false;
    return bytes.toString('hex').includes(hex);
  }

  /** Whether the text is in decoded JSON, as it is written, with its escapes replaced, or with other spaces. */
  isIn({ json }: Decoded): boolean {
    if (spellingsOf(json).some(this.literal)) return true;
    if (this.outlines.length === 0) return false;
    return shownOutlines(json)
      .flatMap(spellingsOf)
      .some(bytes => this.outlines.some(isIn => isIn(bytes)));
  }
}

function spellingsOf(json: string): Buffer[] {
  return (json.includes('\\') ? [json, withoutEscapes(json)] : [json]).map(each => Buffer.from(each));
}

function patternOf(text: string, ignoresCase: boolean, spell: (character: string) => string[]): string {
  return Array.from(text, character =>
    anyOf((ignoresCase ? casesOf(character) : [character]).flatMap(spell)),
  ).join('');
}

function asItIs(character: string): string[] {
  return [bytesPattern(character)];
}

/** The character with its lower and upper case, as far as these are single characters. */
function casesOf(character: string): string[] {
  const cases = [character, character.toLowerCase(), character.toUpperCase()];
  return [...new Set(cases)].filter(each => [...each].length === 1);
}

function anyOf(patterns: readonly string[]): string {
  return `(?:${patterns.join('|')})`;
}

function bytesPattern(text: string): string {
  return Buffer.from(text).toString('hex').replace(/../g, '\\x$&');
}

function jsonSpellings(character: string): string[] {
  const units = character.split('').map(unit => {
    const digits = unit.charCodeAt(0).toString(16).padStart(4, '0');
    return `\\\\u${digits.replace(/[a-f]/g, letter => `[${letter}${letter.toUpperCase()}]`)}`;
  });
  const short = character === '/' ? '\\/' : JSON.stringify(character).slice(1, -1);
  return [
    ...(character === '\\' ? [] : [bytesPattern(character)]),
    ...(/^\\.$/.test(short) ? [bytesPattern(short)] : []),
    units.join(''),
  ];
}
