/**
 * `npm run long -- networks [word]`: two browsers and two edge peers in difficult networks, or in
 * those whose name has the word. Needs root.
 */
import { runInNamespaces } from './namespaces.ts'

const words = process.argv.slice(2).filter(word => !word.startsWith('--'))
runInNamespaces(new URL('scenarios.ts', import.meta.url), words, 'haproxy')
