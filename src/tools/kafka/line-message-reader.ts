import type { RecordHeader, RecordInput } from '../../record/record.ts';

/** A line that does not fit what the properties say of lines. */
export class LineError extends Error {}

/**
 * Turns lines into records as kafka-console-producer does: `headers TAB key TAB value`, where `parse.headers` and
 * `parse.key` say which of them there are. Throws {@link LineError} if two separators are the same.
 */
export class LineMessageReader {
  private readonly properties: ReadonlyMap<string, string>;
  private readonly keySeparator: string;
  private readonly headersDelimiter: string;
  private readonly headersSeparator: string;
  private readonly headerKeySeparator: string;
  private readonly nullMarker: string | undefined;
  private lineNumber = 0;

  constructor(properties: ReadonlyMap<string, string>) {
    this.properties = properties;
    this.keySeparator = properties.get('key.separator') ?? '\t';
    this.headersDelimiter = properties.get('headers.delimiter') ?? '\t';
    this.headersSeparator = properties.get('headers.separator') ?? ',';
    this.headerKeySeparator = properties.get('headers.key.separator') ?? ':';
    this.nullMarker = properties.get('null.marker');
    const distinct: [string, string | undefined, string, string | undefined][] = [
      ['headers.delimiter', this.headersDelimiter, 'headers.separator', this.headersSeparator],
      ['headers.delimiter', this.headersDelimiter, 'headers.key.separator', this.headerKeySeparator],
      ['headers.separator', this.headersSeparator, 'headers.key.separator', this.headerKeySeparator],
      ['null.marker', this.nullMarker, 'key.separator', this.keySeparator],
      ['null.marker', this.nullMarker, 'headers.separator', this.headersSeparator],
      ['null.marker', this.nullMarker, 'headers.delimiter', this.headersDelimiter],
      ['null.marker', this.nullMarker, 'headers.key.separator', this.headerKeySeparator],
    ];
    for (const [name, value, otherName, other] of distinct) {
      if (value === other) throw new LineError(`${name} and ${otherName} may not be equal`);
    }
  }

  /** Throws {@link LineError} unless `ignore.error` is true. */
  read(line: string, timestamp: number): RecordInput {
    this.lineNumber++;
    let rest = line;
    const take = (property: string, separator: string, what: string): string | undefined => {
      if (!this.isTrue(property)) return undefined;
      const at = rest.indexOf(separator);
      if (at < 0) {
        if (this.isTrue('ignore.error')) return undefined;
        throw new LineError(`No ${what} found on line number ${this.lineNumber}: '${line}'`);
      }
      const part = rest.slice(0, at);
      rest = rest.slice(at + separator.length);
      return part;
    };
    const headers = take('parse.headers', this.headersDelimiter, 'headers delimiter');
    const key = take('parse.key', this.keySeparator, 'key separator');
    return {
      timestamp,
      key: this.bytesOf(key),
      value: this.bytesOf(rest),
      headers: headers === undefined || headers === this.nullMarker ? [] : this.headersOf(headers),
    };
  }

  private headersOf(text: string): RecordHeader[] {
    return text.split(this.headersSeparator).map(pair => {
      const at = pair.indexOf(this.headerKeySeparator);
      if (at < 0) {
        if (this.isTrue('ignore.error')) return { key: pair, value: null };
        throw new LineError(
          `No header key separator found in pair '${pair}' on line number ${this.lineNumber}`,
        );
      }
      const key = pair.slice(0, at);
      if (key === this.nullMarker) {
        throw new LineError(
          `Header keys should not be equal to the null marker '${key}' as they can't be null`,
        );
      }
      return { key, value: this.bytesOf(pair.slice(at + this.headerKeySeparator.length)) };
    });
  }

  private bytesOf(text: string | undefined): Buffer | null {
    return text === undefined || text === this.nullMarker ? null : Buffer.from(text);
  }

  private isTrue(property: string): boolean {
    return this.properties.get(property)?.trim().toLowerCase() === 'true';
  }
}
