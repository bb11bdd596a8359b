import { crc32c } from '../bytes/crc32c.ts';

/** The types of Prometheus. */
export type MetricType = 'counter' | 'gauge' | 'untyped';

/** The longest text of a label, in UTF-16 units. Clients choose some of the texts. */
const LABEL_MAX_LENGTH = 200;
const ESCAPED: Readonly<Record<string, string>> = { '\\': '\\\\', '"': '\\"', '\n': '\\n' };

/** The ends of the lines with the commonest values. */
const SMALL_VALUES = Array.from({ length: 10 }, (_, value) => ` ${value}\n`);

/**
 * Metrics in the text format of Prometheus (version 0.0.4), written one family after the other. The text is kept as a
 * list and joined once: a string that grows by `+=` is a tree, which is slower to build and to send.
 */
export class MetricPage {
  private texts: string[] = [];
  private characters = 0;
  private name = '';
  private readonly aliases: ReadonlyMap<string, string>;
  /** The second name of the open family, and its text under that name. */
  private alias: string | undefined;
  private aliasTexts: string[] = [];

  /** A family that has an entry in `aliases` is written twice, the second time under that name. */
  constructor(aliases: ReadonlyMap<string, string> = new Map()) {
    this.aliases = aliases;
  }

  /** Begins the family `name`. A page may have each family only once. */
  open(name: string, type: MetricType, help: string): void {
    this.addText(`# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`);
    this.name = name;
    this.alias = this.aliases.get(name);
    if (this.alias !== undefined)
      this.aliasTexts.push(`# HELP ${this.alias} The same as ${name}.\n# TYPE ${this.alias} ${type}\n`);
  }

  /** Ends the open family. Call it after the last family of a page. */
  endFamily(): void {
    if (this.alias === undefined) return;
    this.append(this.aliasTexts.join(''));
    this.alias = undefined;
    this.aliasTexts = [];
  }

  /** Adds text that was taken from another page. */
  addText(text: string): void {
    this.endFamily();
    this.append(text);
  }

  /** Adds a sample to the open family. `labels` comes from {@link metricLabels}, `suffix` is `_sum` or `_count`. */
  add(value: number | bigint | boolean, labels = '', suffix = ''): void {
    const end = lineEnd(value);
    const name = this.name + suffix;
    this.texts.push(name, labels, end);
    this.characters += name.length + labels.length + end.length;
    if (this.alias !== undefined) this.aliasTexts.push(this.alias + suffix, labels, end);
  }

  /** Writes a gauge that has one sample. */
  gauge(name: string, help: string, value: number | bigint | boolean, labels = ''): void {
    this.open(name, 'gauge', help);
    this.add(value, labels);
  }

  /** Writes a counter that has one sample without labels. */
  counter(name: string, help: string, value: number | bigint): void {
    this.open(name, 'counter', help);
    this.add(value);
  }

  /** The characters that {@link take} would return. */
  get length(): number {
    return this.characters;
  }

  /** Returns the text since the last call. */
  take(): string {
    const text = this.texts.join('');
    this.texts = [];
    this.characters = 0;
    return text;
  }

  private append(text: string): void {
    this.texts.push(text);
    this.characters += text.length;
  }
}

/**
 * Formats the labels of a sample. Values may be any client text. A long value is truncated and gets a checksum suffix,
 * so that different values stay distinct.
 */
export function metricLabels(labels: Readonly<Record<string, string | number>>): string {
  return metricLabelsOf(Object.entries(labels));
}

/** {@link metricLabels} of a partition, as one flat string. The name of a topic needs no escapes. */
export function partitionLabels(topic: string, partition: number): string {
  return ['{topic="', topic, '",partition="', partition, '"}'].join('');
}

/** {@link metricLabels} for label names known only at run time. The names must be valid and distinct. */
export function metricLabelsOf(labels: Iterable<readonly [name: string, value: string | number]>): string {
  const texts = Array.from(labels, ([name, value]) => `${name}="${labelText(String(value))}"`);
  return `{${texts.join(',')}}`;
}

function labelText(value: string): string {
  const isShort = value.length <= LABEL_MAX_LENGTH;
  const text = isShort ? value : `${value.slice(0, LABEL_MAX_LENGTH)}~${checksum(value)}`;
  return text.replace(/[\\"\n]/g, character => ESCAPED[character]!);
}

function checksum(value: string): string {
  return crc32c(Buffer.from(value, 'utf8')).toString(16).padStart(8, '0');
}

function lineEnd(value: number | bigint | boolean): string {
  if (typeof value === 'boolean') return SMALL_VALUES[value ? 1 : 0]!;
  if (typeof value === 'number' && Number.isInteger(value) && value >= 0 && value < SMALL_VALUES.length)
    return SMALL_VALUES[value]!;
  if (value === Number.POSITIVE_INFINITY) return ' +Inf\n';
  return value === Number.NEGATIVE_INFINITY ? ' -Inf\n' : ` ${value}\n`;
}
