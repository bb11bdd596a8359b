import type { KeyDefinition } from '../keys/key-definition.ts';

/**
 * The text with which Apache Kafka describes a value: `true` for `True`, `0.5` for `0.50`, `delete,compact` for
 * `delete, compact`. Tools compare these texts. A text that is no value of the type stays as it is.
 */
export function normalText({ type }: Pick<KeyDefinition, 'type'>, written: string): string {
  const text = written.trim();
  switch (type) {
    case 'BOOLEAN':
      return /^(true|false)$/i.test(text) ? text.toLowerCase() : written;
    case 'INT':
    case 'SHORT':
    case 'LONG':
      return /^[+-]?\d{1,40}$/.test(text) ? String(BigInt(text)) : written;
    case 'DOUBLE': {
      const digits = text.replace(/[df]$/i, '');
      return /^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i.test(digits) ? javaDouble(Number(digits)) : written;
    }
    case 'LIST':
      return [...new Set(text.split(',').map(element => element.trim()))].join(',');
    default:
      return text;
  }
}

/** Java's `Double.toString`: at least one decimal, and an exponent below 0.001 and from 10,000,000 on. */
function javaDouble(value: number): string {
  if (!Number.isFinite(value)) return String(value);
  if (value === 0) return Object.is(value, -0) ? '-0.0' : '0.0';
  const isPlain = Math.abs(value) >= 1e-3 && Math.abs(value) < 1e7;
  const [digits, exponent] = (isPlain ? String(value) : value.toExponential()).split('e');
  return `${digits}${digits!.includes('.') ? '' : '.0'}${isPlain ? '' : `E${Number(exponent)}`}`;
}
