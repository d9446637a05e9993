base_model: base
datasets: [{path: data/sft/train.jsonl, ds_type: json, type: completion}]
output_dir: out
sequence_len: 256
pad_to_sequence_len: false
micro_batch_size: 8
gradient_accumulation_steps: 4
learning_rate: 0.002
logging_steps: 20
save_strategy: "no"
optimizer: adamw_torch
bf16: false
dataset_num_proc: 1
seed: 0
