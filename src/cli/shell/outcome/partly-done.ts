/** The error of a command that has made some of its writes, and is safe to run again. */
import { isStoreError, StoreError } from '../../../dynamo/core/errors.ts'

export function partlyDone(cause: unknown, command: string): unknown {
  if (!isStoreError(cause)) return cause
  return new StoreError(
    cause.code,
    `${cause.message} A part of the ${command} may be done. Run it again: nothing counts twice.`,
    // The advice for one write names flags that these commands lack.
    { outcome: 'indeterminate', details: { unfinished: true }, cause }
  )
}
