/**
 * The storage key of a page's startup cache (`store/peer/tabs/last-run.ts`). The engine deletes
 * that row when a new ticket may read less. It must not import `store/peer/`, so the key is defined
 * here.
 */
import { metaKey } from '../../../dynamo/protocol/machine/storage-layout.ts'

export const lastRunKey = metaKey('last-run')
