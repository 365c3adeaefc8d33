/**
 * `dynamesh/files/react`: a hook that shows a file. It needs `react`.
 *
 * @packageDocumentation
 */
'use client'

export { type ShownFile, useFile } from '../integrations/react/use-file.ts'
