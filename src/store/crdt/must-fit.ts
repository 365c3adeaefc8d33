/** Throws the error by which every data type refuses a value, unless the value `fits`. */
import { StoreError } from '../../dynamo/core/errors.ts'
import type { Edit } from '../api/data-types.ts'
import { kindOf } from '../support/text.ts'

export function mustFit(
  fits: boolean,
  expected: string,
  value: unknown,
  { field }: Edit,
  got?: string
): void {
  if (fits) return
  const what = field === undefined ? 'The value' : `The field ${field}`
  throw new StoreError(
    'ERR_VALUE_TYPE',
    `${what} does not fit its data type: expected ${expected}, got ${got ?? kindOf(value)}.`
  )
}
