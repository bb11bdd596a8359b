import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { projectRoot } from '../checkout/project.ts';

/** The severity of each alert in config/prometheus-rules.yml, by name. */
export function shippedAlerts(): Map<string, string> {
  const rules = readFileSync(join(projectRoot, 'config/prometheus-rules.yml'), 'utf8');
  return new Map(
    Array.from(rules.matchAll(/- alert: (\w+)[\s\S]*?severity: (\w+)/g), ([, name, severity]) => [
      name!,
      severity!,
    ]),
  );
}
