// Where the parts of the tour's picture lie: from left to right on a wide screen, and from top to bottom on a narrow one.

/**
 * @typedef {{ x: number, y: number, width: number, height: number }} Box
 * @typedef {[x: number, y: number]} Point
 */
/**
 * Columns and rows count from 0. The points within a box are relative to it.
 * @typedef {object} Layout
 * @property {boolean} isWide has space for explanations
 * @property {Point} size
 * @property {(column: number) => Box} client the column 0.5 is the middle
 * @property {(column: number) => Box} replica
 * @property {(row: number) => Box} performed within a replica
 * @property {Box} state within a replica
 * @property {Point} comparison
 * @property {Box} paxos
 * @property {(row: number) => Box} slot within Paxos
 * @property {(row: number) => Box} node within Paxos
 * @property {(row: number) => Box} vote within a node
 * @property {(box: Box) => Point} entry where arrows from the clients' side arrive
 * @property {(box: Box) => Point} exit where arrows towards Paxos start
 * @property {(column: number) => Point} paxosEntry
 */

/** @type {Layout} */
export const wide = {
  isWide: true,
  size: [966, 500],
  client: (column) => ({ x: 1, y: 73 + 290 * column, width: 96, height: 64 }),
  replica: (column) => ({ x: 268, y: 1 + 290 * column, width: 224, height: 208 }),
  performed: (row) => ({ x: 64, y: 62 + 33 * row, width: 144, height: 28 }),
  state: { x: 16, y: 155, width: 192, height: 38 },
  comparison: [380, 250],
  paxos: { x: 660, y: 1, width: 305, height: 498 },
  slot: (row) => ({ x: 64, y: 73 + 36 * row, width: 150, height: 28 }),
  node: (row) => ({ x: 16, y: 211 + 94 * row, width: 273, height: 84 }),
  vote: (row) => ({ x: 131, y: 15 + 30 * row, width: 130, height: 24 }),
  entry: ({ x, y, height }) => [x, y + height / 2],
  exit: ({ x, y, width, height }) => [x + width, y + height / 2],
  paxosEntry: (column) => [660, 105 + 290 * column],
};

/** @type {Layout} */
export const tall = {
  isWide: false,
  size: [360, 556],
  client: (column) => ({ x: 39 + 184 * column, y: 1, width: 98, height: 44 }),
  replica: (column) => ({ x: 1 + 184 * column, y: 112, width: 174, height: 130 }),
  performed: (row) => ({ x: 52, y: 32 + 28 * row, width: 116, height: 24 }),
  state: { x: 8, y: 92, width: 158, height: 30 },
  comparison: [180, 255],
  paxos: { x: 1, y: 320, width: 358, height: 235 },
  slot: (row) => ({ x: 122, y: 8 + 28 * row, width: 140, height: 24 }),
  node: (row) => ({ x: 6, y: 86 + 49 * row, width: 346, height: 44 }),
  vote: (row) => ({ x: 92 + 126 * row, y: 10, width: 120, height: 24 }),
  entry: ({ x, y, width }) => [x + width / 2, y],
  exit: ({ x, y, width, height }) => [x + width / 2, y + height],
  paxosEntry: (column) => [88 + 184 * column, 320],
};
