package observe

import (
	"fmt"
	"strings"
)

// Scores holds how well a model does on the held-out rows of all sites of a run that trains on tables.
type Scores struct {
	Score                // pooled over the sites that reveal theirs, except those that are Earlier
	Sites   []SiteScore  `json:"sites"`
	Classes []ClassScore `json:"classes"` // empty for a regression
}

// Score is the result on some held-out rows. It is empty if a site does not reveal it.
type Score struct {
	Rows     int     `json:"rows"`
	Loss     *Number `json:"loss,omitempty"`
	Accuracy *Number `json:"accuracy,omitempty"`
	RMSE     *Number `json:"rmse,omitempty"`
}

// SiteScore is the score of one site.
type SiteScore struct {
	Name string `json:"name"`
	Score
	// Earlier says that this agent has ended, and that the site has scored another model than its final one.
	Earlier bool `json:"earlier,omitempty"`
}

// ClassScore is the recall of one class, pooled over the sites that reveal theirs. It is NaN if none does.
type ClassScore struct {
	Name   string `json:"name"`
	Rows   int    `json:"rows"`
	Recall Number `json:"recall"`
}

// Lines formats the scores for a terminal: the pooled one and those of the sites, if there are several, and the recall
// of each class.
func (s *Scores) Lines() []string {
	var lines, sites, classes []string
	revealed := 0
	for _, site := range s.Sites {
		switch {
		case site.Rows == 0:
			sites = append(sites, site.Name+" withheld")
		case site.Earlier:
			sites = append(sites, fmt.Sprintf("%s %s (%d rows, another model)", site.Name, site.figure(), site.Rows))
		default:
			revealed++
			sites = append(sites, fmt.Sprintf("%s %s (%d rows)", site.Name, site.figure(), site.Rows))
		}
	}
	if len(sites) > 1 {
		lines = append(lines, "score      "+s.pooled(revealed), "sites      "+strings.Join(sites, ", "))
	}
	for _, c := range s.Classes {
		text := c.Name + " -"
		if c.Rows > 0 {
			text = fmt.Sprintf("%s %.3f", c.Name, c.Recall)
		}
		classes = append(classes, text)
	}
	if classes != nil && s.Rows > 0 {
		lines = append(lines, "recall     "+strings.Join(classes, ", "))
	}
	return lines
}

func (s *Scores) pooled(revealed int) string {
	metric, of := "accuracy", fmt.Sprintf("%d of %d", revealed, len(s.Sites))
	if s.RMSE != nil {
		metric = "rmse"
	}
	switch revealed {
	case 0:
		return "no site reveals its score; see train.task.min_rows"
	case len(s.Sites):
		of = fmt.Sprint("all ", revealed)
	}
	return fmt.Sprintf("%s %s on the %d held-out rows of %s sites", metric, s.figure(), s.Rows, of)
}

// figure formats the accuracy or the RMSE of a score that is not empty.
func (s Score) figure() string {
	if s.RMSE != nil {
		return Figure(float64(*s.RMSE), 4)
	}
	if s.Accuracy != nil {
		return fmt.Sprintf("%.3f", *s.Accuracy)
	}
	return "-"
}
