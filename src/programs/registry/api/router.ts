import { DEFAULT_CONTEXT } from '../../../common/schemas/topic/subject-names.ts';
import { Codes, RegistryError } from '../registry-error.ts';
import type { Call, Route } from './call.ts';
import { SCHEMA_ROUTES } from './schema-routes.ts';
import { contextNamed, SETTING_ROUTES } from './setting-routes.ts';
import { SUBJECT_ROUTES } from './subject-routes.ts';

const ROUTES = [...SCHEMA_ROUTES, ...SUBJECT_ROUTES, ...SETTING_ROUTES].map(route => ({
  route,
  pattern: route.path.split('/').filter(part => part !== ''),
}));

/** Finds the route of a path without its query. Throws {@link RegistryError}. */
export function matchRoute(method: string, path: string): { route: Route } & Pick<Call, 'context' | 'parts'> {
  const all = path
    .split('/')
    .filter(part => part !== '')
    .map(decoded);
  const hasContext = all[0] === 'contexts' && all.length > 2;
  const given = hasContext ? all.slice(2) : all;
  const matching = ROUTES.filter(
    ({ pattern }) =>
      pattern.length === given.length &&
      pattern.every((part, slot) => part[0] === ':' || part === given[slot]),
  );
  if (matching.length === 0) throw new RegistryError(Codes.NO_PATH, 'The registry has no such path.');
  const found = matching.find(({ route }) => route.method === (method === 'HEAD' ? 'GET' : method));
  if (found === undefined)
    throw new RegistryError(
      Codes.WRONG_METHOD,
      `This path takes ${matching.map(({ route }) => route.method).join(' and ')}.`,
    );
  const parts = new Map<string, string>();
  for (const [slot, part] of found.pattern.entries())
    if (part[0] === ':') parts.set(part.slice(1), given[slot]!);
  return { route: found.route, context: hasContext ? contextNamed(all[1]!) : DEFAULT_CONTEXT, parts };
}

function decoded(part: string): string {
  try {
    const text = decodeURIComponent(part);
    if (!/\p{Cc}/u.test(text)) return text;
  } catch {
    // The error below says it.
  }
  throw new RegistryError(
    Codes.BAD_REQUEST,
    'The path has a control character, or a % that is not followed by UTF-8.',
  );
}
