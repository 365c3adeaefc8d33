/**
 * `dynamesh/yjs`: text and ordered lists that people edit together.
 *
 * @packageDocumentation
 */
export type { DocAwareness } from '../bindings/yjs/awareness.ts'
export { deleteDoc, type DocOptions, type DocStatus, syncDoc, type SyncedDoc } from '../bindings/yjs/sync-doc.ts'
