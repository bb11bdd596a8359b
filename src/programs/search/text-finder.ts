import type { Decoded } from '../decoding/decoded.ts';
import { withoutEscapes } from '../decoding/exact-json.ts';

/** Returns the first position at or after `from` at which a text may start, or -1. */
export type CandidateFinder = (from: number) => number;

/**
 * Finds a text in UTF-8 bytes. Its patterns run on the bytes as Latin-1, which needs no decoding. The alternatives for
 * one character never start with each other, so a pattern does not backtrack.
 */
export class TextFinder {
  private readonly bytes: Buffer;
  /** The text in any case; `undefined` if the case counts. */
  private readonly anyCase: RegExp | undefined;
  /** The text as it is, and in all the ways in which JSON may escape its characters. */
  private readonly anySpelling: RegExp;

  constructor(text: string, ignoresCase: boolean) {
    const characters = Array.from(text, character => (ignoresCase ? casesOf(character) : [character]));
    const patternOf = (spell: (character: string) => string[]): string =>
      characters.map(cases => anyOf(cases.flatMap(spell))).join('');
    const literal = patternOf(character => [bytesPattern(character)]);
    this.bytes = Buffer.from(text);
    this.anyCase = ignoresCase ? new RegExp(literal) : undefined;
    this.anySpelling = new RegExp(
      `${patternOf(jsonSpellings)}${text.includes('\\') ? `|${literal}` : ''}`,
      'g',
    );
  }

  /** The finder for the bytes of a batch. It misses no place of the text in records that are text or JSON. */
  candidatesIn(data: Buffer): CandidateFinder {
    const text = data.toString('latin1');
    return from => {
      this.anySpelling.lastIndex = from;
      return this.anySpelling.exec(text)?.index ?? -1;
    };
  }

  isInBytes(bytes: Buffer | null): boolean {
    if (bytes === null) return false;
    return this.anyCase === undefined
      ? bytes.includes(this.bytes)
      : this.anyCase.test(bytes.toString('latin1'));
  }

  /** Whether the text is in decoded JSON, as it is written or with its escapes replaced. */
  isIn({ json }: Decoded): boolean {
    if (this.isInBytes(Buffer.from(json))) return true;
    return json.includes('\\') && this.isInBytes(Buffer.from(withoutEscapes(json)));
  }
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
