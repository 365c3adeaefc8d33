/**
 * `dynamesh/yjs`: text and ordered lists that people edit together.
 *
 * @packageDocumentation
 */
export type { DocAwareness } from '../bindings/yjs/awareness.ts'
export { deleteDoc, syncDoc } from '../bindings/yjs/sync-doc.ts'
export type { DocOptions, DocStatus, SyncedDoc } from '../bindings/yjs/synced-doc.ts'
