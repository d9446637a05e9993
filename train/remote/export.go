package remote

// maxExport bounds the blob of an export message.
const maxExport = 256 << 20

// readExport reads the export message that follows welcome, if the client has announced one.
func (t *Trainer) readExport() error {
	if !t.hello.Export {
		return nil
	}
	m, err := Read(t.link.in, maxExport)
	if err == nil && m.Kind == "bye" {
		t.link.incompatible.Store(m.Code == CodeModel)
		return t.link.leave(m)
	}
	if err == nil && m.Kind != "export" {
		return refuse(CodeMessage, "%.20q in answer to welcome: send the export that attach announced", m.Kind)
	}
	t.hello.Blob = m.Blob
	return t.explain(err)
}

// TakeExport calls save with the blob of the trainer's export message, if any, and drops the blob if save succeeds.
func (t *Trainer) TakeExport(save func(blob []byte) error) error {
	if t.hello.Blob == nil {
		return nil
	}
	err := save(t.hello.Blob)
	if err == nil {
		t.hello.Blob = nil
	}
	return err
}
