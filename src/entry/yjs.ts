/**
 * `dynamesh/yjs`: text and ordered lists that people edit together.
 *
 * @packageDocumentation
 */
export type { DocAwareness } from '../integrations/yjs/awareness.ts'
export { deleteDoc, syncDoc } from '../integrations/yjs/sync-doc.ts'
export type { DocOptions, DocStatus, SyncedDoc } from '../integrations/yjs/synced-doc.ts'
