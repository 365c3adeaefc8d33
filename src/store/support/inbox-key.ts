/** Apart from `action-keys.ts`, because every page loads this before it first draws. */

/** True for the key of an inbox of actions, as a map key. Three bytes come before its list's name. */
export function isInboxKey(name: string): boolean {
  return name.charCodeAt(0) === 0xff && name.startsWith('@actions:inbox-', 3)
}
