import { gzipSync } from 'node:zlib';
import { packTar } from 'modern-tar';
import { formatTime } from '../../common/base/text/time-text.ts';
import type { Runtime } from '../../common/runtime/runtime.ts';
import { within } from '../../common/runtime/waits.ts';
import { Redactor } from './redactor.ts';

/** A part that is not in the bundle, or not whole. */
export interface Gap {
  readonly part: string;
  readonly reason: string;
}

/** A text, the lines of a log, or a value that is written as JSON. A line of a log is a text or a JSON record. */
export type Content = string | { readonly lines: readonly (string | object)[] } | { readonly json: unknown };

export interface PackedBundle {
  readonly archive: Buffer;
  readonly files: readonly string[];
  readonly missing: readonly Gap[];
}

/** The files of a support bundle while they are collected. Every file leaves it through the {@link Redactor}. */
export class SupportBundle {
  readonly redactor = new Redactor();
  private readonly runtime: Runtime;
  private readonly limitMs: number;
  private readonly endMs: number;
  private readonly contents = new Map<string, Content>();
  private readonly gaps: Gap[] = [];

  /** No step is awaited beyond `limitMs` from now. */
  constructor(runtime: Runtime, limitMs: number) {
    this.runtime = runtime;
    this.limitMs = limitMs;
    this.endMs = runtime.clock.monotonicMs() + limitMs;
  }

  add(file: string, content: Content): void {
    this.contents.set(file, content);
  }

  lacks(part: string, reason: string): void {
    this.gaps.push({ part, reason });
  }

  /** Resolves to the result of `work`. If it fails or is late, `part` is listed as missing. Never rejects. */
  async attempt<T>(part: string, work: () => Promise<T> | T): Promise<T | undefined> {
    const leftMs = Math.max(0, this.endMs - this.runtime.clock.monotonicMs());
    try {
      const settled = await within(this.runtime.timers, leftMs, Promise.all([work()]));
      if (settled === undefined) this.lacks(part, `there was no answer within ${this.limitMs / 1000} s`);
      return settled?.[0];
    } catch (error) {
      this.lacks(part, error instanceof Error ? error.message : String(error));
      return undefined;
    }
  }

  /** Adds the result of `work` as a file, or lists the file as missing. */
  async collect(file: string, work: () => Promise<Content> | Content): Promise<void> {
    const content = await this.attempt(file, work);
    if (content !== undefined) this.add(file, content);
  }

  /** Packs the files into the folder `folder` of an archive, with `contents.json`, which lists them and the gaps. */
  async pack(folder: string): Promise<PackedBundle> {
    const wallMs = this.runtime.clock.wallMs();
    const files = [...this.contents.keys()].sort();
    const missing = this.gaps
      .map(({ part, reason }) => ({ part, reason: this.redactor.text(reason) }))
      .sort((a, b) => a.part.localeCompare(b.part));
    const index: Content = { json: { time: formatTime(wallMs), files, missing } };
    const entries = [['contents.json', index] as const, ...this.contents].map(([file, content]) => {
      const body = Buffer.from(`${this.textOf(content).trimEnd()}\n`);
      return { header: { mode: 0o600, name: `${folder}/${file}`, size: body.length }, body };
    });
    const archive = gzipSync(await packTar(entries));
    return { archive, files, missing };
  }

  private textOf(content: Content): string {
    const { redactor } = this;
    if (typeof content === 'string') return redactor.text(content);
    if ('json' in content) return redactor.json(content.json, 2);
    return content.lines
      .map(line => (typeof line === 'string' ? redactor.text(line) : redactor.json(line)))
      .join('\n');
  }
}
