package report

import "slices"

// A Point is a value Y at X seconds.
type Point struct{ X, Y float64 }

// Mean returns the centre of some points.
func Mean(points []Point) (mean Point) {
	for _, p := range points {
		mean.X += p.X / float64(len(points))
		mean.Y += p.Y / float64(len(points))
	}
	return mean
}

// smoothPoints is the number of means by which OverTime draws a longer curve.
const smoothPoints = 30

// OverTime plots a quantity of several runs as SVG. It needs one name for each curve, and finite points.
func OverTime(quantity string, names []string, curves [][]Point) ([]byte, error) {
	l := lines{x: "seconds since the first step", y: quantity}
	l.xs.add(0)
	for i, points := range curves {
		var xs, ys []float64
		for group := range slices.Chunk(points, len(points)/smoothPoints+1) {
			mean := Mean(group)
			xs = append(xs, mean.X)
			ys = append(ys, mean.Y)
		}
		l.xs.add(xs...)
		l.ys.add(ys...)
		l.curves = append(l.curves, line{name: names[i], order: i, band: band{xs, ys, ys, ys}})
	}
	p, err := l.plot()
	if err != nil {
		return nil, err
	}
	return size{width: 480, height: 300}.svg(p)
}
