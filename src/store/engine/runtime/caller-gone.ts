/**
 * Why a call is aborted whose tab was closed, reloaded or frozen. Unlike an abort by the
 * application, it takes no edit back.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'

export class CallerGone extends StoreError {
  constructor() {
    super('ERR_ABORTED', 'The calling tab no longer waits.')
  }
}
