/**
 * What a real app imports. The budget of the first draw is measured on this, because no app uses
 * every export.
 */
export {
  counter,
  createPeer,
  flag,
  json,
  map,
  number,
  record,
  register,
  set,
  text
} from '../../src/entry/browser-split.ts'
