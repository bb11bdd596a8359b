import { expect, test } from 'vitest';
import { PROBLEM_KINDS } from '../../../../../src/programs/diagnosis/health/problem.ts';
import { shippedAlerts } from '../../../../support/metrics/shipped-alerts.ts';

const KINDS = Object.values(PROBLEM_KINDS);

test('a problem has the severity of its alert', () => {
  const alerts = shippedAlerts();
  expect(KINDS.filter(([severity, alert]) => alert !== null && alerts.get(alert) !== severity)).toEqual([]);
});

test('every alert that pages is a problem of the verdict', () => {
  const paging = [...shippedAlerts()].filter(([, severity]) => severity === 'critical').map(([name]) => name);
  expect(paging.filter(name => !KINDS.some(([, alert]) => alert === name))).toEqual([]);
});
