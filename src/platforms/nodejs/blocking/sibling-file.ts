/** The URL of a worker script in this folder: `.ts` in the source tree, and `.js` once built. */
export function siblingFile(name: string): URL {
  return new URL(`./${name}.${import.meta.url.endsWith('.ts') ? 'ts' : 'js'}`, import.meta.url)
}
