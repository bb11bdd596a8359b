import { parseMetricsListener } from '../listeners.ts';
import { MODULE_FOR } from './module-hints.ts';

/**
 * A parsed value. INT, SHORT, LONG and DOUBLE are numbers: a LONG past 2^53 comes rounded, which no key minds (such a
 * value stands for "never").
 */
export type ConfigValue = boolean | number | string | readonly string[] | null;

/** A condition on a parsed value. */
export interface Validator {
  /** What is allowed, for people: `at least 1`, `one of none, requested, required`. */
  readonly allowed: string;
  /** Advice for a value that is not allowed. */
  readonly hint?: string;
  /** Set if it accepts only words of a fixed list. */
  readonly isChoice?: true;
  accepts(value: Exclude<ConfigValue, null>): boolean;
}

export function atLeast(minimum: number): Validator {
  return { allowed: `at least ${minimum}`, accepts: value => (value as number) >= minimum };
}

/** Both ends inclusive. */
export function between(minimum: number, maximum: number): Validator {
  return {
    allowed: `${minimum} to ${maximum}`,
    accepts: value => (value as number) >= minimum && (value as number) <= maximum,
  };
}

export function betweenOr(minimum: number, maximum: number, other: number): Validator {
  const range = between(minimum, maximum);
  return {
    allowed: `${range.allowed}, or ${other}`,
    accepts: value => range.accepts(value) || value === other,
  };
}

export function oneOf(...allowed: readonly string[]): Validator {
  return {
    allowed: `one of ${allowed.join(', ')}`,
    isChoice: true,
    accepts: value => allowed.includes(value as string),
  };
}

export function oneOfIgnoringCase(...allowed: readonly string[]): Validator {
  return {
    allowed: `one of ${allowed.join(', ')} (in any case)`,
    isChoice: true,
    accepts: value => allowed.some(each => each.toLowerCase() === (value as string).toLowerCase()),
  };
}

/** For a LIST: each element is one of `allowed`, none twice, and at least one. */
export function someOf(allowed: readonly string[]): Validator {
  return {
    allowed: `at least one of ${allowed.join(', ')}`,
    isChoice: true,
    accepts: value => {
      const elements = value as readonly string[];
      if (elements.length === 0) return false;
      return new Set(elements).size === elements.length && elements.every(each => allowed.includes(each));
    },
  };
}

/** For a LIST: each element is one of `allowed`. Elements may repeat, and there may be none. */
export function anyOf(...allowed: readonly string[]): Validator {
  return {
    allowed: `any of ${allowed.join(', ')}`,
    isChoice: true,
    accepts: value => (value as readonly string[]).every(each => allowed.includes(each)),
  };
}

/** For a LIST: no element empty and none twice, and at least one unless `emptyAllowed`. */
export function distinct(emptyAllowed = true): Validator {
  return {
    allowed: `${emptyAllowed ? 'any number of' : 'at least one of'} different values, none empty`,
    accepts: value => {
      const elements = value as readonly string[];
      if (elements.length === 0) return emptyAllowed;
      return new Set(elements).size === elements.length && elements.every(each => each !== '');
    },
  };
}

export const metricsListener: Validator = {
  allowed: 'host:port, or a port for programs on this machine only',
  accepts: value => parseMetricsListener(value as string).ok,
};

export const nonEmpty: Validator = { allowed: 'a non-empty string', accepts: value => value !== '' };

/** Throttled replicas of a topic: `*`, or pairs of a partition and a broker. */
export const throttledReplicas: Validator = {
  allowed: '* or a list of partition:broker',
  accepts: value => {
    const elements = value as readonly string[];
    return (elements.length === 1 && elements[0] === '*') || elements.every(each => /^\d+:\d+$/.test(each));
  },
};

export const standardAuthorizer: Validator = {
  allowed: 'org.apache.kafka.metadata.authorizer.StandardAuthorizer, or empty',
  hint: MODULE_FOR.decisions,
  accepts: value => value === '' || value === 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
};

/** The principals in `super.users`. The separator is a semicolon, because certificate names contain commas. */
export function principalsIn(text: string): string[] {
  return text
    .split(';')
    .map(each => each.trim())
    .filter(each => each !== '');
}

export const principals: Validator = {
  allowed: 'principals as Type:name, with semicolons between them',
  accepts: value => principalsIn(value as string).every(each => each.includes(':')),
};
