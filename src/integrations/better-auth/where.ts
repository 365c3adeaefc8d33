/**
 * Evaluates the `where` conditions of a Better Auth query on a row, and compares values for
 * sorting.
 */
import type { Row } from './schema.ts'

export interface Condition {
  readonly field: string
  readonly value: unknown
  readonly operator?: Operator | undefined
  readonly connector?: 'AND' | 'OR' | undefined
  readonly mode?: 'sensitive' | 'insensitive' | undefined
}

/**
 * A row must meet every condition whose `connector` is not `OR`. If some have `OR`, it must also
 * meet at least one of those.
 */
export type Where = readonly Condition[]

type Operator =
  | 'eq'
  | 'ne'
  | 'lt'
  | 'lte'
  | 'gt'
  | 'gte'
  | 'in'
  | 'not_in'
  | 'contains'
  | 'starts_with'
  | 'ends_with'

const operators: Readonly<Record<Operator, (actual: unknown, operand: unknown) => boolean>> = {
  eq: (actual, operand) => actual === operand,
  ne: (actual, operand) => actual !== operand,
  lt: (actual, operand) => compareValues(actual, operand) < 0,
  lte: (actual, operand) => compareValues(actual, operand) <= 0,
  gt: (actual, operand) => compareValues(actual, operand) > 0,
  gte: (actual, operand) => compareValues(actual, operand) >= 0,
  in: (actual, operand) => [operand].flat().includes(actual),
  not_in: (actual, operand) => ![operand].flat().includes(actual),
  contains: (actual, operand) => String(actual).includes(String(operand)),
  starts_with: (actual, operand) => String(actual).startsWith(String(operand)),
  ends_with: (actual, operand) => String(actual).endsWith(String(operand))
}

export const isAlternative = ({ connector }: Condition): boolean => connector === 'OR'

export function matches(row: Row, where: Where): boolean {
  const alternatives = where.filter(isAlternative)
  return (
    where.every(condition => isAlternative(condition) || meets(row, condition)) &&
    (alternatives.length === 0 || alternatives.some(condition => meets(row, condition)))
  )
}

function meets(row: Row, { field, value, operator = 'eq', mode }: Condition): boolean {
  const actual = row[field] ?? null
  // An `undefined` value matches nothing. Otherwise a request without a token would find the rows
  // that have none.
  if (value === undefined) return false
  // A comparison with `null` asks for an empty field (`eq`), or for a filled one (`ne`).
  if (value === null) return operator === (actual === null ? 'eq' : 'ne')
  // As in SQL, an empty field is neither equal to a value nor different from it.
  if (actual === null) return false
  return mode === 'insensitive'
    ? operators[operator](caseFolded(actual), caseFolded(value))
    : operators[operator](actual, value)
}

export function caseFolded(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(caseFolded)
  return typeof value === 'string' ? value.toLowerCase() : value
}

/** Empty fields come first. */
export function compareValues(a: unknown = null, b: unknown = null): number {
  if (a === null) return b === null ? 0 : -1
  if (b === null || (a as string) > (b as string)) return 1
  return (a as string) < (b as string) ? -1 : 0
}

/**
 * Returns the values that an `eq` or `in` condition allows for its field, or `undefined` if the
 * condition lists none.
 */
export function valuesOf({ operator = 'eq', value }: Condition): readonly unknown[] | undefined {
  if (operator === 'in') return [value].flat()
  return operator === 'eq' && value !== null ? [value] : undefined
}
