import { metaKey } from '../../protocol/machine/storage-layout.ts'

/** The key of the row that `tabs/last-run.ts` describes. */
export const lastRunKey = metaKey('last-run')
