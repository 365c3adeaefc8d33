/**
 * The key of the row that `tabs/last-run.ts` describes. A ticket that may read less deletes that
 * row, so the key lies below both.
 */
import { metaKey } from '../../../dynamo/protocol/machine/storage-layout.ts'

export const lastRunKey = metaKey('last-run')
