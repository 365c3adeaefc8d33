/**
 * `dynamesh/yjs`: text and ordered lists that people edit together.
 *
 * @packageDocumentation
 */
export { type DocOptions, syncDoc, type SyncedDoc } from '../bindings/yjs.ts'
