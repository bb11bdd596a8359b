/** The samples of a page of metrics, by name and labels. */
export async function scrape(port: number): Promise<Map<string, number>> {
  const response = await fetch(`http://127.0.0.1:${port}/metrics`);
  if (response.status !== 200) throw new Error(`${response.status} ${await response.text()}`);
  return samplesOf(await response.text());
}

/** Throws for a line that is none of the format, and for a family or a sample that is there twice. */
export function samplesOf(page: string): Map<string, number> {
  const samples = new Map<string, number>();
  const families = new Set<string>();
  for (const line of page.split('\n')) {
    if (line === '') continue;
    const type = /^# TYPE (\S+) (counter|gauge|untyped)$/.exec(line);
    if (type !== null) {
      if (families.has(type[1]!)) throw new Error(`twice: ${line}`);
      families.add(type[1]!);
    }
    if (line.startsWith('# ')) continue;
    const sample = /^([a-zA-Z_][a-zA-Z0-9_]*(?:\{.*\})?) (\S+)$/.exec(line);
    if (sample === null || samples.has(sample[1]!)) throw new Error(`no new sample: ${line}`);
    samples.set(sample[1]!, Number(sample[2]!.replace('Inf', 'Infinity')));
  }
  return samples;
}
