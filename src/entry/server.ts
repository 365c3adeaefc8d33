/**
 * `dynamesh/server`: what `dynamesh` is under Node.js, whatever resolves the import. With
 * `moduleResolution: 'bundler'`, as in Next.js, TypeScript gives `dynamesh` the types of a page.
 *
 * @packageDocumentation
 */
export * from './nodejs.ts'
