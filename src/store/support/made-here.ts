/**
 * The private option by which an invite knows that `createInvite` has made it in this process, so
 * that its group can have no data yet. Its value is the invite's cluster. Its key is a symbol, which
 * a spread copies, and which a link, JSON and a structured clone all lose.
 */
export const madeHere: unique symbol = Symbol.for('dynamesh.made-here')

export interface MadeHereOptions {
  readonly [madeHere]?: string
}
