/**
 * `dynamesh/yjs/react`: a hook for a document that people edit together. It needs `react`, `yjs`
 * and `y-protocols`.
 *
 * @packageDocumentation
 */
'use client'

export { type OpenDoc, useDoc, type UseDocOptions } from '../integrations/yjs/use-doc.ts'
