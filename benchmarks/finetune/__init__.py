"""Fine-tuning with a straggler, beside DDP and DiLoCo."""
