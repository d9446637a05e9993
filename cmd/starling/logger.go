package main

import (
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/starling-ml/starling/internal/notice"
)

// newLogger returns a logger that writes text to a terminal, and JSON elsewhere.
func newLogger(w *agentOutput, level string) (*zap.Logger, error) {
	parsed, err := zapcore.ParseLevel(level)
	if err != nil {
		return nil, notOneOf(level, []string{"debug", "info", "warn", "error"})
	}
	format := zap.NewProductionEncoderConfig()
	format.EncodeTime = zapcore.RFC3339NanoTimeEncoder
	encoder := zapcore.NewJSONEncoder(format)
	if w.terminal {
		encoder = zapcore.NewConsoleEncoder(format)
	}
	return zap.New(zapcore.NewCore(encoder, zapcore.Lock(zapcore.AddSync(w)), parsed)), nil
}

// tapLogger returns a logger that also reports its warnings as notices.
func tapLogger(log *zap.Logger, notify func(notice.Notice)) *zap.Logger {
	format := zapcore.EncoderConfig{MessageKey: "msg", ConsoleSeparator: " ", SkipLineEnding: true}
	tap := zapcore.NewCore(zapcore.NewConsoleEncoder(format), zapcore.AddSync(noticeWriter(notify)), zap.WarnLevel)
	return zap.New(zapcore.NewTee(log.Core(), tap))
}

type noticeWriter func(notice.Notice)

func (notify noticeWriter) Write(entry []byte) (int, error) {
	notify(notice.Notice{Kind: notice.Warning, Text: string(entry)})
	return len(entry), nil
}
