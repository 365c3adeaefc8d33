/**
 * A private key in the options of `update`, under which `resolveConflicts` names the conflicts that
 * the update ends. A resolution is thus an ordinary `update`, and goes through whatever wraps that
 * call, such as a history. The symbol is global, because a bundle may have several copies of this
 * file.
 */
export const resolutionOption: unique symbol = Symbol.for('dynamesh.resolution')
