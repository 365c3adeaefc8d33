/**
 * Which Node.js can run dynamesh. Checked before anything of libp2p is imported: on an older
 * Node.js that import can fail with a TypeError deep inside a dependency. This file must therefore
 * stay free of imports and of syntax that an older one cannot read.
 */

const majorMin = 26

/** Why this Node.js cannot run dynamesh, or `undefined` if it can. */
export function nodeVersionProblem(): string | undefined {
  // Bun, Deno and workerd report a version of Node.js too, which says little about what they can do.
  // Node.js 20 has no `navigator`.
  const isNodejs = typeof navigator === 'undefined' || navigator.userAgent.startsWith('Node.js')
  const version = process.versions.node
  if (!isNodejs || Number.parseInt(version, 10) >= majorMin) return undefined
  return `dynamesh needs Node.js ${majorMin} or newer, and this is Node.js ${version}. Install a newer one from https://nodejs.org.`
}
