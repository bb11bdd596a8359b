import { requiredModule } from '../../base/optional-module.ts';

const RULES = /\s*((DEFAULT)|RULE:((?:\\.|[^\\/])*)\/((?:\\.|[^\\/])*)\/([LU]?)|)\s*(?:,\s*|$)/y;
const BACK_REFERENCE = /\\.|\$(\d+)/gs;

interface Rule {
  /** Returns the user name for a distinguished name, or `undefined` if the rule does not match it. */
  apply(distinguishedName: string): string | undefined;
}

/** `ssl.principal.mapping.rules` has a syntax error. */
export class MappingRulesError extends Error {
  constructor(message: string) {
    super(message);
    this.name = 'MappingRulesError';
  }
}

/**
 * The rules of `ssl.principal.mapping.rules` (KIP-371). They map the distinguished name in the certificate of a client
 * to a user name. The first rule applies whose pattern matches the whole distinguished name:
 *
 * ```text
 *  RULE:^CN=([^,]+),OU=Services.*$/$1/L , DEFAULT
 *       pattern                   │   │    the name as it is
 *                       replacement   L lower case, U upper case
 * ```
 *
 * Patterns have the syntax of RE2, so that the time of a match is linear in the length of the name.
 */
export class PrincipalMapping {
  private readonly rules: readonly Rule[];

  /** Throws {@link MappingRulesError}. */
  constructor(text: string) {
    this.rules = parseRules(text.trim());
  }

  /** Returns the user name for a distinguished name, or `undefined` if no rule matches. */
  nameOf(distinguishedName: string): string | undefined {
    for (const rule of this.rules) {
      const name = rule.apply(distinguishedName);
      if (name !== undefined) return name;
    }
    return undefined;
  }
}

function parseRules(text: string): Rule[] {
  const rules: Rule[] = [];
  for (let at = 0; at < text.length;) {
    RULES.lastIndex = at;
    const match = RULES.exec(text);
    if (match === null || match[0] === '') {
      throw new MappingRulesError(
        `'${text.slice(at)}' is no rule: a rule is DEFAULT or RULE:pattern/replacement/ with L or U behind it`,
      );
    }
    at += match[0].length;
    const [, , isDefault, pattern, replacement, letterCase] = match;
    if (isDefault !== undefined) rules.push({ apply: name => name });
    else if (pattern !== undefined) rules.push(patternRule(pattern, replacement!, letterCase!));
  }
  return rules;
}

function patternRule(pattern: string, replacement: string, letterCase: string): Rule {
  // Load the module only if there is a pattern, because it takes time and memory.
  const { RE2JS } = requiredModule<typeof import('re2js')>('re2js');
  let expression: ReturnType<typeof RE2JS.compile>;
  try {
    expression = RE2JS.compile(pattern);
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new MappingRulesError(`the pattern '${pattern}' cannot be used: ${reason}`);
  }
  const groupCount = expression.groupCount();
  const safeReplacement = groupCount === 0 ? replacement : withKnownGroups(replacement, groupCount);
  return {
    apply(distinguishedName) {
      if (!expression.matches(distinguishedName)) return undefined;
      const name = expression.matcher(distinguishedName).replaceAll(safeReplacement, true);
      if (letterCase === 'L') return name.toLowerCase();
      return letterCase === 'U' ? name.toUpperCase() : name;
    },
  };
}

/** Escapes references to groups that the pattern does not have: `$4` then stands for the text "$4", as in Kafka. */
function withKnownGroups(replacement: string, groupCount: number): string {
  return replacement.replace(BACK_REFERENCE, (reference, digits: string | undefined) => {
    if (digits === undefined || digits.startsWith('0')) return reference;
    let group = Number(digits);
    while (group > groupCount && group >= 10) group = Math.floor(group / 10);
    return group > groupCount ? `\\${reference}` : reference;
  });
}
