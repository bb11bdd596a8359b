import type { RecordHeader, RecordInput } from '../../../../common/record/record.ts';
import { cutBytes, splitBytes } from '../../frame/input-lines.ts';

/** An input line that lacks the format which the properties describe. */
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
  read(line: Buffer, timestamp: number): RecordInput {
    this.lineNumber++;
    let rest = line;
    const take = (property: string, separator: string, what: string): Buffer | undefined => {
      if (!this.isTrue(property)) return undefined;
      const halves = cutBytes(rest, separator);
      if (halves === undefined) {
        if (this.isTrue('ignore.error')) return undefined;
        throw new LineError(`No ${what} found on line number ${this.lineNumber}: '${line}'`);
      }
      rest = halves[1];
      return halves[0];
    };
    const headers = take('parse.headers', this.headersDelimiter, 'headers delimiter');
    const key = take('parse.key', this.keySeparator, 'key separator');
    return {
      timestamp,
      key: this.bytesOf(key),
      value: this.bytesOf(rest),
      headers: headers === undefined || this.isNull(headers) ? [] : this.headersOf(headers),
    };
  }

  private headersOf(bytes: Buffer): RecordHeader[] {
    return splitBytes(bytes, this.headersSeparator).map(pair => {
      const halves = cutBytes(pair, this.headerKeySeparator);
      if (halves === undefined) {
        if (this.isTrue('ignore.error')) return { key: pair.toString(), value: null };
        throw new LineError(
          `No header key separator found in pair '${pair}' on line number ${this.lineNumber}`,
        );
      }
      const key = halves[0].toString();
      if (key === this.nullMarker) {
        throw new LineError(
          `Header keys should not be equal to the null marker '${key}' as they can't be null`,
        );
      }
      return { key, value: this.bytesOf(halves[1]) };
    });
  }

  private bytesOf(bytes: Buffer | undefined): Buffer | null {
    return bytes === undefined || this.isNull(bytes) ? null : bytes;
  }

  private isNull(bytes: Buffer): boolean {
    return this.nullMarker !== undefined && bytes.equals(Buffer.from(this.nullMarker));
  }

  private isTrue(property: string): boolean {
    return this.properties.get(property)?.trim().toLowerCase() === 'true';
  }
}
