// Positions for the vertices of a graph.

const ITERATIONS = 150;

/**
 * Places the vertices within the square from -1 to 1. Dense graphs and those in which every vertex links to the next go
 * on a circle. Others are placed by stress majorization (Gansner, Koren and North, 2004), which makes distances
 * proportional to the number of hops.
 * @param {number} n @param {[number, number][]} edges @returns {[number, number][]}
 */
export function layOut(n, edges) {
  /** @type {[number, number][]} */
  const at = Array.from({ length: n }, (_, v) => {
    const angle = (2 * Math.PI * v) / n;
    return n === 1 ? [0, 0] : [Math.sin(angle), -Math.cos(angle)];
  });
  /** @type {number[][]} */
  const neighbours = at.map(() => []);
  for (const [u, v] of edges) {
    neighbours[u].push(v);
    neighbours[v].push(u);
  }
  const linked = [...at.keys()].filter((v) => neighbours[v].length > 0);
  const ring = linked.every((v, i) => neighbours[v].includes(linked[(i + 1) % linked.length]));
  if (ring || n <= 3 || edges.length > (n * (n - 1)) / 5) return at;

  const hops = at.map((_, v) => hopsFrom(v, neighbours));
  const farthest = Math.max(...hops.flat().filter(Number.isFinite));
  for (let round = 0; round < ITERATIONS; round++) {
    at.forEach((own, u) => {
      let x = 0, y = 0, total = 0;
      at.forEach((other, v) => {
        if (v === u) return;
        const wanted = Math.min(hops[u][v], farthest + 0.5), weight = 1 / wanted ** 2;
        const [dx, dy] = [own[0] - other[0], own[1] - other[1]];
        const stretch = wanted / Math.max(Math.hypot(dx, dy), 1e-6);
        x += weight * (other[0] + stretch * dx);
        y += weight * (other[1] + stretch * dy);
        total += weight;
      });
      [own[0], own[1]] = [x / total, y / total];
    });
  }
  return fit(at);
}

/** @param {number} start @param {number[][]} neighbours */
function hopsFrom(start, neighbours) {
  const hops = neighbours.map(() => Infinity);
  hops[start] = 0;
  const queue = [start];
  for (const u of queue) {
    for (const v of neighbours[u]) {
      if (hops[v] !== Infinity) continue;
      hops[v] = hops[u] + 1;
      queue.push(v);
    }
  }
  return hops;
}

/** Centres and scales the positions. @param {[number, number][]} at @returns {[number, number][]} */
function fit(at) {
  const [xs, ys] = [at.map((p) => p[0]), at.map((p) => p[1])];
  const [left, right, top, bottom] = [Math.min(...xs), Math.max(...xs), Math.min(...ys), Math.max(...ys)];
  const size = Math.max(right - left, bottom - top);
  return at.map(([x, y]) => [(2 * x - left - right) / size, (2 * y - top - bottom) / size]);
}
