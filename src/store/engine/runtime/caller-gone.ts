/**
 * The abort reason of a call whose tab was closed, reloaded or frozen. Unlike an abort by the
 * application, it does not cancel the call's edit.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'

export class CallerGone extends StoreError {
  constructor() {
    super('ERR_ABORTED', 'The calling tab no longer waits.')
  }
}
